import { CALL_TIMEOUT_MS, type Millis, sleep } from "../../base/core/mod.ts";
import type { WorkerView } from "../../base/wire/mod.ts";
import type { Command } from "../command.ts";
import { onScreen } from "../output/on_screen.ts";
import { trafficLines } from "../output/traffic_table.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { PROJECT_FLAG, projectOf } from "../arguments/project_flag.ts";
import type { CommandContext } from "../context.ts";
import { PS_WATCH_MS } from "../limits.ts";
import {
  type ClusterPrograms,
  clusterPrograms,
  type MemberProgram,
} from "../../messaging/client/surveys/mod.ts";
import { webWarnings } from "../programs/web_warnings.ts";
import { overrideLine, overridesIn } from "../programs/overrides.ts";
import { silentLines } from "../programs/silent_lines.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import {
  formatAge,
  formatTable,
  jsonLine,
  type Paint,
  paletteFor,
  sanitize,
  type Tone,
} from "../terminal/mod.ts";
import { type ClusterAccess, targetOf, withClient } from "../access/with_client.ts";

/** `--node`, of the commands that reach the programs of all members. */
export const NODE_FLAG = {
  name: "node",
  value: "NODE",
  summary: "only this member: a name, an address or an id (all that run programs)",
} as const;

/** `muster ps`: lists supervised programs. */
export const psCommand: Command = {
  name: "ps",
  summary: "list supervised programs and their workers",
  usage: ["ps [--project PROJECT] [--node NODE] [--watch]"],
  flags: [
    PROJECT_FLAG,
    NODE_FLAG,
    { name: "watch", summary: "refresh every second until Ctrl-C or --timeout" },
    ...CLIENT_FLAGS,
  ],
  details:
    "BUSY is a worker's calls in flight and its concurrency limit. WAITING is the program's " +
    "queued calls. A worker in the state waiting has exited and restarts after a backoff. " +
    "MEMORY and CPU include child processes, and need --allow-run=ps on the node. With --json " +
    "--watch, each refresh is one line. A program that muster stop has stopped is in the state " +
    "stopped, and a program that muster scale has changed gets a line with its configured " +
    "workers.\n\n" +
    "Web programs get a second table. Its counts start when the port opens, and continue " +
    "across reloads; REQ/S, P50 and P99 cover the last ten seconds. ABORTED counts requests " +
    "whose clients left before the response.",
  examples: [
    ["muster ps", "the whole cluster"],
    ["muster ps --watch", "refresh every second"],
    ["muster ps --project shop", "the services of a Compose file"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const { output, ports } = context;
    const { clock } = ports();
    const isJson = args.isOn("json");
    const look = await surveyOf(args, context);
    const print = (found: ClusterPrograms) => {
      const paint = paletteFor(output.isTerminal, output.columns);
      output.out(isJson ? jsonLine(found) : programsTable(found, paint));
    };
    if (!args.isOn("watch")) {
      print(await withClient(args, context, look));
      return EXIT.done;
    }
    using ending = shutdownSignal(context, timeoutOf(args));
    const { signal } = ending;
    const follow = (show: (found: ClusterPrograms) => void) =>
      withClient(args, context, async (access) => {
        while (!signal.aborted) {
          show(await look(access));
          await sleep(clock, PS_WATCH_MS, signal);
        }
      }, { eachMs: CALL_TIMEOUT_MS });
    if (isJson || !output.isTerminal) await follow(print);
    else {
      await onScreen(
        context,
        (screen) =>
          follow((found) =>
            screen.show(({ columns }) =>
              programsTable(found, paletteFor(true, columns)).split("\n")
            )
          ),
      );
    }
    return EXIT.done;
  },
};

/** Returns a function that lists the programs that the flags select. */
async function surveyOf(
  args: ParsedArguments,
  context: CommandContext,
): Promise<(access: ClusterAccess) => Promise<ClusterPrograms>> {
  const node = args.text("node");
  const project = projectOf(args);
  if (project === undefined) return (access) => clusterPrograms(access, node);
  const { findProjectApps, peekProjectApps } = await import("./apps/mod.ts");
  let apps = await findProjectApps(targetOf(args, context), project, "ps");
  return async (access) => {
    // A watch shows the services that a deploy adds, and goes on without a master.
    if (args.isOn("watch")) apps = await peekProjectApps(access, project) ?? apps;
    const { programs, silent } = await clusterPrograms(access, node);
    return { programs: programs.filter(({ app = "" }) => apps.includes(app)), silent };
  };
}

const HEADER = [
  ...["PROGRAM", "MEMBER", "STATE", "PID", "SINCE", "BUSY", "WAITING", "CALLS", "RESTARTS"],
  ...["MEMORY", "CPU"],
];
const RIGHT_ALIGNED = [3, 4, 5, 6, 7, 8, 9, 10];
const NOTHING = "-";
const MIB = 2 ** 20;
const TONES: Readonly<Record<string, Tone>> = {
  ready: "good",
  starting: "doubtful",
  unready: "doubtful",
  standby: "doubtful",
  draining: "doubtful",
  failing: "bad",
  waiting: "bad",
  "crash-looping": "bad",
  stopping: "doubtful",
  stopped: "gone",
};

/** A table with a row for each worker, followed by the members that did not answer. */
export function programsTable({ programs, silent }: ClusterPrograms, paint: Paint): string {
  const hasVersions = programs.some(({ workers }) => workers.some(({ version }) => version));
  const hasReleases = programs.some(({ release }) => release !== undefined);
  const rows = programs.flatMap((program) => {
    const release = program.release === undefined ? NOTHING : String(Number(program.release));
    return rowsOf(program, paint, hasVersions).map((row) => hasReleases ? [...row, release] : row);
  });
  const titles = [...HEADER, ...hasVersions ? ["VERSION"] : [], ...hasReleases ? ["RELEASE"] : []];
  const header = titles.map((title) => paint("heading", title));
  // Members that did not answer may still be running programs.
  const nothing = silent.length === 0
    ? "No programs are running"
    : "No programs are running on the members that answered";
  return [
    programs.length === 0 ? nothing : formatTable([header, ...rows], RIGHT_ALIGNED, {
      columns: paint.columns,
      leaveOut: [3, ...hasVersions ? [11] : [], 10, 7, 9, 4, 6, 8, 5],
    }),
    ...programs.flatMap(({ program, member, reason }) =>
      reason === undefined
        ? []
        : paint("bad", sanitize(`${program} on ${member.name} is ${reason}`))
    ),
    ...overridesIn(programs).filter(({ state }) => state === "scaled")
      .map((override) => paint("doubtful", sanitize(overrideLine(override, "is")))),
    ...webWarnings(programs).map((line) => paint("doubtful", sanitize(line))),
    ...trafficLines(programs, paint),
    ...silentLines(silent, paint),
  ].join("\n");
}

function shownState(view: MemberProgram, { state }: WorkerView): string {
  if (state === "waiting" && view.state === "crash-looping") return view.state;
  // To supervision, a copy's worker is ready as soon as it runs.
  return state === "ready" && view.copy?.isReady === false ? "unready" : state;
}

function rowsOf(view: MemberProgram, paint: Paint, hasVersions: boolean): string[][] {
  const { program, member, workers, waiting } = view;
  const name = sanitize(program);
  const who = sanitize(member.name);
  const state = (text: string) => paint(TONES[text], sanitize(text));
  // All of a program's workers share one call queue.
  const queue = String(Number(waiting));
  if (workers.length === 0) {
    const nothing = (count: number) => Array.from({ length: count }, () => NOTHING);
    return [[name, who, state(view.state), ...nothing(3), queue, ...nothing(hasVersions ? 5 : 4)]];
  }
  return workers.map((worker, at) => [
    `${name}#${Number(worker.worker)}`,
    who,
    state(shownState(view, worker)),
    worker.pid === null ? NOTHING : String(Number(worker.pid)),
    formatAge(worker.sinceMs),
    // A web program takes no calls; its requests have a table of their own.
    ...view.http !== undefined ? [NOTHING, NOTHING, NOTHING] : [
      `${Number(worker.busy)}/${Number(worker.concurrency)}`,
      at === 0 ? queue : "",
      String(Number(worker.calls)),
    ],
    String(Number(worker.restarts)),
    worker.memoryBytes === null ? NOTHING : `${(worker.memoryBytes / MIB).toFixed(1)}M`,
    worker.cpuMs === null ? NOTHING : formatCpu(worker.cpuMs),
    ...(hasVersions ? [sanitize(worker.version ?? NOTHING)] : []),
  ]);
}

function formatCpu(cpuMs: Millis): string {
  return cpuMs < 60_000 ? `${(cpuMs / 1_000).toFixed(1)}s` : formatAge(cpuMs);
}

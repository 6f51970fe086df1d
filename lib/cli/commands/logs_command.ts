import {
  clusterPrograms,
  type MemberProgram,
  programsNamed,
  type SilentMember,
  splitWorker,
  UnknownProgram,
} from "../../messaging/client/surveys/mod.ts";
import { CALL_TIMEOUT_MS, type Millis, nearestOf } from "../../base/core/mod.ts";
import { GREP_CHARACTERS, lineTest, type LogFilter, LOGGED_APP } from "../../hosting/logs/mod.ts";
import { type FoundLine, LogSearch } from "../../hosting/logs/search/mod.ts";
import { fullName } from "../../base/wire/mod.ts";
import { type ClusterAccess, targetOf, withClient } from "../access/with_client.ts";
import { CLIENT_FLAGS, integerOf, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { pastTimeOf } from "../arguments/time_flags.ts";
import { PROJECT_FLAG, projectAdvice, projectOf, requiredName } from "../arguments/project_flag.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { LogPrinter } from "../output/log_printer.ts";
import { outputRoom } from "../output/output_room.ts";
import { followRecentLines, PAGE_LINES, recentLines } from "../programs/recent_lines.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import { sanitize } from "../terminal/mod.ts";
import { NODE_FLAG } from "./ps_command.ts";

/** The default number of lines: about one screen. */
const LINES = 20;
/** The most for `--lines`, all of which are held in memory. */
const MOST_LINES = 10_000;
/** How much the times of one line in memory and in the stored log may differ. */
const STAMP_MS = 100;

/** `muster logs NAME`: shows the output of an application, or of a program's workers. */
export const logsCommand: Command = {
  name: "logs",
  summary: "show or search the logs of an application or program",
  usage: [
    "logs PROGRAM[#WORKER] [--lines N] [--follow] [--node NODE]",
    "logs APP[/PROGRAM] [--since TIME] [--until TIME] [--grep TEXT] [--follow]",
    "logs --project PROJECT [FLAGS]",
  ],
  flags: [
    {
      name: "follow",
      aliases: ["f"],
      summary: "keep printing new lines until Ctrl-C or --timeout",
    },
    {
      name: "lines",
      aliases: ["n", "tail"],
      value: "N",
      summary: `number of recent lines to show (${LINES}; all that match a filter)`,
    },
    {
      name: "since",
      value: "TIME",
      summary: "only lines from then on, like 2h or 2026-01-31T09:00",
    },
    { name: "until", value: "TIME", summary: "only lines up to then" },
    { name: "grep", value: "TEXT", summary: "only lines that contain this plain string" },
    { name: "ignore-case", aliases: ["i"], summary: "let --grep match in either case" },
    { name: "run", value: "ID", summary: "only the output of this cron run or detached command" },
    PROJECT_FLAG,
    NODE_FLAG,
    ...CLIENT_FLAGS,
  ],
  details: "Members store the output of deployed programs, hooks and cron runs, and this merges " +
    "it by time. A search exits with 1 if a member did not answer. A program wins over an " +
    "application of the same name; APP/ is always the application. For a program that is not " +
    "deployed, a node keeps the last 200 lines of each worker and of its predecessor. With " +
    "--json, each line is an object.",
  examples: [
    ["muster logs greet --follow", "all of its workers in the cluster"],
    ["muster logs greet#2 -n 100", "one worker"],
    ["muster logs shop --since 2d --grep Error", "search an application"],
    ["muster logs --project shop -f", "all services of a Compose file"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const project = projectOf(args);
    const name = project ?? requiredName(args, logsCommand);
    const wanted = wantedOf(name, args, context);
    const apps = project === undefined
      ? undefined
      : await (await import("./apps/mod.ts")).findProjectApps(
        targetOf(args, context),
        project,
        "logs",
      );
    const timeoutMs = timeoutOf(args);
    using ending = wanted.follows ? shutdownSignal(context, timeoutMs) : undefined;
    const closed = new AbortController();
    void context.output.closed.then(() => closed.abort());
    const signal = ending?.signal ?? closed.signal;
    const printer = new LogPrinter(context.output, args.isOn("json"));
    const time = wanted.follows ? { eachMs: CALL_TIMEOUT_MS } : { wholeMs: timeoutMs };
    return await withClient(args, context, (access) => {
      const session = { access, context, printer, signal };
      return apps === undefined ? show(session, wanted) : showProject(session, wanted, apps);
    }, time);
  },
};

interface Wanted {
  readonly name: string;
  readonly node: string | undefined;
  readonly filter: Omit<LogFilter, "app" | "program">;
  readonly isFiltered: boolean;
  /** How many of the last lines; `undefined` means all. */
  readonly lines: number | undefined;
  readonly follows: boolean;
}

interface Session {
  readonly access: ClusterAccess;
  readonly context: CommandContext;
  readonly printer: LogPrinter;
  /** Aborts when nobody wants more lines. */
  readonly signal: AbortSignal;
}

function wantedOf(given: string, args: ParsedArguments, context: CommandContext): Wanted {
  const now = context.ports().clock.wallTime();
  const { name, worker } = splitWorker(given);
  const [since, until] = ["since", "until"].map((flag) => {
    const text = args.text(flag);
    return text === undefined
      ? undefined
      : pastTimeOf(args.sourceOf(flag), text, context.output, now);
  });
  const [grep, run, follows] = [args.text("grep"), args.text("run"), args.isOn("follow")];
  if ((since ?? 0) > (until ?? Infinity)) throw new UsageError("--since is later than --until");
  if (follows && until !== undefined) throw new UsageError("Give --follow or --until, not both");
  if ((grep?.length ?? 0) > GREP_CHARACTERS) {
    throw new UsageError(`--grep takes at most ${GREP_CHARACTERS} characters`);
  }
  const isFiltered = (since ?? until ?? grep ?? run) !== undefined;
  const ignoreCase = args.isOn("ignore-case");
  return {
    name,
    node: args.text("node"),
    filter: { worker, since, until, grep, ignoreCase, run },
    isFiltered,
    lines: integerOf(args, "lines", 0, MOST_LINES) ?? (isFiltered ? undefined : LINES),
    follows,
  };
}

/** Finds out what the name means, and shows its lines. */
async function show(session: Session, wanted: Wanted): Promise<ExitCode> {
  const { access, context, signal } = session;
  const { name, node } = wanted;
  const running = name.endsWith("/")
    ? { programs: [], silent: [] }
    : await clusterPrograms(access, node);
  const full = fullName(name, running.programs.map(({ program }) => program));
  const found = running.programs.filter(({ program }) => program === full);
  const [, app = "", program] = /^([^/]*)(?:\/([!-~]+)?)?$/.exec(full) ?? [];
  if (!LOGGED_APP.test(app) || (found.length > 0 && program === undefined)) {
    await showRecent(session, programsNamed(running, name, node), wanted);
    return report(context, running.silent, wanted.isFiltered && !wanted.follows);
  }
  // The last lines of a running program need no stored log, and no other member.
  const isTail = found.length > 0 && !wanted.isFiltered;
  const { filter, lines = 0, follows } = wanted;
  const asked = { program: full, worker: filter.worker, lines: Math.min(lines, PAGE_LINES) };
  const recent = isTail ? (await recentLines(access, found, asked)).slice(-lines) : [];
  const search = await LogSearch.open(access, context.ports().clock, { ...filter, app, program }, {
    node,
    signal,
    silent: running.silent,
    onSilent: (silent) => report(context, [silent], false),
  });
  if (found.length === 0 && !await search.hasLog()) {
    if (program === undefined) await checkNoProject(access, app);
    throw unknownName(wanted, running.programs, search);
  }
  const last = await search.last(lines);
  const isStored = ({ member }: MemberProgram) => search.members.some(({ id }) => id === member.id);
  if (isTail && !(found.every(isStored) && covers(last, recent))) {
    await showRecent(session, found, wanted);
    return report(context, running.silent, false);
  }
  await print(session, search, wanted.lines === undefined ? search.all() : [last]);
  const code = report(context, search.silent, !isTail && !follows);
  if (follows) await print(session, search, search.follow(signal));
  return code;
}

/** Shows the lines of a project's applications, merged by time. */
async function showProject(
  session: Session,
  wanted: Wanted,
  apps: readonly string[],
): Promise<ExitCode> {
  const { access, context, signal } = session;
  const { name: project, node, filter, lines, follows } = wanted;
  const { ProjectLogs } = await import("../programs/project_logs.ts");
  const logs = new ProjectLogs(access, context.ports().clock, filter, {
    node,
    signal,
    onSilent: (silent) => report(context, [silent], false),
  });
  const search = await logs.open(apps);
  await print(session, search, lines === undefined ? search.all() : [await search.last(lines)]);
  for (const [app, { message }] of logs.refused) {
    context.output.err(sanitize(`The lines of ${app} are missing: ${message}`));
  }
  const code = report(context, search.silent, !follows);
  if (!follows) return await logs.lacksService(project) ? EXIT.failed : code;
  const ended = new AbortController();
  void logs.track(search, project, ended.signal);
  await print(session, search, search.follow(signal)).finally(() => ended.abort());
  return code;
}

async function checkNoProject(access: ClusterAccess, name: string): Promise<void> {
  const apps = await (await import("./apps/mod.ts")).peekProjectApps(access, name);
  if (apps?.length) throw new UnknownProgram(projectAdvice("logs", name), []);
}

/** Whether the stored log still has the lines in memory: age or a noisy program displaces them. */
function covers(stored: readonly FoundLine[], recent: readonly { at: Millis }[]): boolean {
  const own = stored.filter(({ program }) => !program.endsWith("/"));
  return recent.every(({ at }, index) => (own.at(index - recent.length)?.at ?? 0) >= at - STAMP_MS);
}

function unknownName(
  { name, node }: Wanted,
  programs: readonly MemberProgram[],
  { members, silent }: LogSearch,
): UnknownProgram {
  const names = programs.map(({ program }) => program);
  if (members.length > 0) {
    const nearest = nearestOf(name, names);
    const hint = nearest === undefined ? "" : `: did you mean "${nearest}"?`;
    return new UnknownProgram(`"${name}" is not running and has no log${hint}`, silent);
  }
  const isApp = name.endsWith("/") || names.some((each) => each.startsWith(`${name}/`));
  // This throws, with the names of the programs that there are.
  if (!isApp) programsNamed({ programs, silent }, name, node);
  const who = node === undefined ? "No member has a" : `${node} has no`;
  return new UnknownProgram(`${who} log of the application "${name.replace("/", "")}"`, silent);
}

async function print(
  { context, printer, signal }: Session,
  search: LogSearch,
  batches: AsyncIterable<FoundLine[]> | FoundLine[][],
): Promise<void> {
  for await (const batch of batches) {
    printer.print(batch, search.members.length + search.silent.length > 1);
    await outputRoom(context, signal);
    if (signal.aborted) return;
  }
}

/** Shows the lines that members hold in memory, and filters them here. */
async function showRecent(
  { access, context, printer, signal }: Session,
  found: readonly MemberProgram[],
  { name: program, node, filter, isFiltered, lines = Infinity, follows }: Wanted,
): Promise<void> {
  if (filter.run !== undefined) throw new UsageError("--run needs a deployed application");
  const count = isFiltered ? PAGE_LINES : Math.min(lines, PAGE_LINES);
  const asked = { program, worker: filter.worker, lines: count };
  const matches = lineTest(filter);
  if (!follows) {
    const all = (await recentLines(access, found, asked)).filter(matches);
    return printer.print(all.slice(Math.max(0, all.length - lines)), found.length > 1);
  }
  const { clock } = context.ports();
  await followRecentLines(access, found, asked, { clock, node, signal }, (batch, hasMembers) => {
    printer.print(batch.filter(matches), hasMembers);
    return outputRoom(context, signal);
  });
}

/** Names the members whose lines are missing. With `isStrict`, that is a failure. */
function report(
  { output }: CommandContext,
  silent: readonly SilentMember[],
  isStrict: boolean,
): ExitCode {
  for (const { member, error } of silent) {
    output.err(
      sanitize(`${member.name} did not answer, so its lines are missing: ${error.message}`),
    );
  }
  return isStrict && silent.length > 0 ? EXIT.failed : EXIT.done;
}

import type { AppView } from "../../../hosting/apps/protocol/mod.ts";
import {
  BACKUPS_REQUEST_MS,
  BACKUPS_SERVICE,
  type BackupStatus,
} from "../../../hosting/backups/protocol/mod.ts";
import {
  ClusterError,
  formatAge,
  legibleLine,
  type Millis,
  sleep,
} from "../../../base/core/mod.ts";
import { MASTER_OUTAGE_MS, START_STALL_MS } from "../../../hosting/procedures/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../../arguments/flag_values.ts";
import { faultsOfApp } from "../../../monitoring/health/mod.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession } from "./app_session.ts";
import { adviseOnArchives } from "./database_notes.ts";
import { RESUME_CHECK_MS, RESUME_PROBLEM_MS } from "./limits.ts";

/** What the command waits with. */
interface Waiting {
  readonly session: AppSession;
  readonly context: CommandContext;
  /** The time for one request. */
  readonly requestMs: Millis;
  /** Waits until the next look. After `--timeout` it throws, and says how things stand. */
  pause(standing: string): Promise<void>;
}

/** `muster resume`: ends the hold of a restored cluster, or of one application. */
export const resumeCommand: Command = {
  name: "resume",
  summary: "start a cluster that is held after a restore",
  usage: ["resume [APP] [--force]"],
  flags: [
    { name: "force", summary: "do not wait for what has yet to be fetched from the repository" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "stop waiting after this long (no limit)" },
  ],
  details: "A cluster that was restored from a repository starts nothing by itself, because it " +
    "has the secrets of the original. This waits for its data, starts the live releases without " +
    "migrate, and resumes the queues and schedules that were not paused. Queues and schedules " +
    "that a token of the old cluster defined then run with your token.\n" +
    "With APP, only that application starts, with its queues, schedules and cron. Transactions, " +
    "certificate orders and backups wait for the whole cluster.\n" +
    "Before the secrets have been fetched, --force without APP gives up the whole recovery.\n" +
    "What does not run is named; the exit code is then 1. The command can be repeated.",
  examples: [
    ["muster resume", "once the original cluster is gone"],
    ["muster resume db", "one application, as in a rehearsal"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const [app] = args.positionals;
    const { output } = context;
    await using session = await AppSession.open(args, context);
    const subject = app ?? "The cluster";
    const before = await session.ask(app === undefined ? { op: "list" } : { op: "show", app });
    if (!before.isHeld) {
      const nothing = { apps: [], bound: [], paused: [], notes: [], problems: [] };
      if (args.isOn("json")) output.out(jsonLine({ wasHeld: false, ...nothing }));
      session.say(`${subject} is not held, so nothing was changed; muster status shows problems`);
      return EXIT.done;
    }
    const waiting = waitingFor(timeoutOf(args) ?? Infinity, session, context);
    const force = args.isOn("force");
    if (!force) await untilFetched(waiting, app);
    const view = await session.ask({ op: "resume", force, ...app && { app } }, waiting.requestMs);
    session.say(`${subject} is resumed`);
    const named = (item: string) => `The ${item.replace(":", " ")}`;
    for (const item of view.bound) session.say(`${named(item)} is now bound to your token`);
    for (const item of view.paused) session.say(`${named(item)} stays paused`);
    for (const note of view.notes) session.say(`Note: ${note}`);
    const views = "apps" in before ? before.apps : [before];
    const apps = views.map(({ name }) => name);
    const problems = await untilRunning(waiting, apps);
    await adviseOnArchives(session, views.filter(({ isHeld }) => isHeld), args.text("context"));
    if (app !== undefined) session.say("The cluster stays held until muster resume");
    if (args.isOn("json")) output.out(jsonLine({ wasHeld: true, apps, ...view, problems }));
    else if (problems.length > 0) {
      await output.flush();
      const lines = problems.map((line) => `  ${legibleLine(line)}`);
      output.err(["Not everything runs; the members keep trying:", ...lines].join("\n"));
    }
    return problems.length === 0 ? EXIT.done : EXIT.failed;
  },
};

function waitingFor(limitMs: Millis, session: AppSession, context: CommandContext): Waiting {
  const { clock } = context.ports();
  const endAt = clock.now() + limitMs;
  const pause = async (standing: string): Promise<void> => {
    if (clock.now() < endAt) return await sleep(clock, RESUME_CHECK_MS);
    throw new ClusterError("TIMEOUT", `Timed out after ${formatAge(limitMs)}; ${standing}`);
  };
  return { session, context, pause, requestMs: Math.min(limitMs, MASTER_OUTAGE_MS) };
}

/** Waits for the data of `app`, or of all. Throws once all that remains keeps failing. */
async function untilFetched(waiting: Waiting, app: string | undefined): Promise<void> {
  const { session, context, pause } = waiting;
  const { clock } = context.ports();
  using line = context.progress("restore");
  for (let hopefulAt = clock.now(), said = "";;) {
    const { pending, progress } = await restoreStatus(waiting);
    const left = pending.filter((each) => app === undefined || (each.app ?? app) === app);
    if (left.length === 0) return;
    if (left.some(({ problem }) => problem === undefined)) hopefulAt = clock.now();
    if (clock.now() - hopefulAt >= RESUME_PROBLEM_MS) {
      const log = left.map(({ part, problem }) => `${part}: ${problem}`);
      const reason =
        "Nothing was resumed, because the restore is incomplete (--force does without)";
      throw new ClusterError("UNAVAILABLE", `${reason}: ${log.join("; ")}`, {
        retryable: false,
        details: { unrecovered: log },
      });
    }
    const parts = left.map(({ part }) => part).join(", ");
    if (parts !== said) {
      line[Symbol.dispose]();
      session.say(`Waiting for ${said = parts}`);
    }
    line.tell(progress?.bytes ?? 0, progress?.totalBytes ?? 0, legibleLine(progress?.step ?? ""));
    await pause("nothing was resumed, and the restore goes on");
  }
}

async function restoreStatus(
  { session, requestMs }: Waiting,
): Promise<Pick<BackupStatus, "pending" | "progress">> {
  const patience = { timeoutMs: Math.min(requestMs, BACKUPS_REQUEST_MS) };
  try {
    return await BACKUPS_SERVICE
      .call({ op: "status" }, (service, body) => session.client.askMaster(service, body, patience));
  } catch (error) {
    // An unsecured cluster has no backups to fetch from.
    if (ClusterError.from(error).code !== "UNKNOWN_SERVICE") throw error;
    return { pending: [], progress: null };
  }
}

/** Returns what does not run. None is given up while another starts, which it may need. */
async function untilRunning(waiting: Waiting, apps: readonly string[]): Promise<string[]> {
  const { session, context, requestMs, pause } = waiting;
  const { clock } = context.ports();
  using line = context.progress("resume");
  const left = new Set(apps);
  // The time adds up, since a program in a crash loop starts again and again.
  for (let stalledMs = 0;;) {
    const lookedAt = clock.now();
    const views: AppView[] = [];
    for (const app of left) {
      const view = await session.ask({ op: "show", app }, requestMs);
      if (view.live !== null && obstaclesOf(view).length > 0) views.push(view);
      else {
        left.delete(app);
        line[Symbol.dispose]();
        session.say(
          `${app} ${view.live === null ? "has no live release" : `runs release ${view.live}`}`,
        );
      }
    }
    if (left.size === 0 || stalledMs >= START_STALL_MS) return views.flatMap(obstaclesOf);
    const names = [...left].join(", ");
    line.tell(0, 0, `starting ${names}`);
    await pause(`resumed, but not running yet: ${names}`);
    if (!views.some(isStarting)) stalledMs += clock.now() - lookedAt;
  }
}

function obstaclesOf(app: AppView): string[] {
  const { name, placement } = app;
  const named = faultsOfApp(app, ["RELEASE_BEHIND", "APP_FAILING", "VOLUME_UNAVAILABLE"]);
  if (named.length > 0) return named;
  return placement
    .filter(({ missing, members }) => missing > 0 || !members?.some(({ isPlaced }) => isPlaced))
    .map(({ program }) => `${name}: ${program} does not run: see muster why ${name}/${program}`);
}

/** Hooks and starts have their own time limits, after which the member reports a problem. */
function isStarting({ members, placement }: AppView): boolean {
  const copies = placement.flatMap(({ members = [] }) => members);
  return members.some(({ id, state, problem }) => {
    const has = (wanted: string) => copies.some((each) => each.id === id && each.state === wanted);
    return problem === undefined &&
      (state === "behind" || (has("starting") && !has("failing") && !has("standby")));
  });
}

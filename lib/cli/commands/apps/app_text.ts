import { ClusterError, legibleLine } from "../../../base/core/mod.ts";
import {
  type AppView,
  type Author,
  type Changes,
  type CopyView,
  failoverText,
  keptRoundsOf,
  type MemberProgress,
  type ReleaseView,
  returnedCopyOf,
  type RolloutKind,
  type RolloutView,
  standbyStateText,
  standbyText,
  type VolumeView,
} from "../../../hosting/apps/protocol/mod.ts";
import { faultsOfApp, runningText } from "../../../monitoring/health/mod.ts";
import { formatAge, formatBytes, formatTable, type Paint, sanitize } from "../../terminal/mod.ts";
import { cronText } from "./cron_text.ts";

const NOTHING = "-";

const PROGRESS: Readonly<Record<MemberProgress, string>> = {
  copying: "copying the files",
  copied: "has the files",
  building: "running build",
  installing: "installing",
  installed: "installed",
  migrating: "running migrate",
  switching: "switching",
  switched: "switched",
  reverting: "reverting",
  reverted: "reverted",
  unchanged: "unchanged",
  failed: "failed",
  away: "away",
};

/** A count and its noun: `1 file`, `1,200 files`. */
export function counted(count: number, noun: string): string {
  return `${String(count).replace(/\B(?=(\d{3})+$)/g, ",")} ${noun}${count === 1 ? "" : "s"}`;
}

/** Whether a rollout has ended. */
export function isOver({ step }: RolloutView): boolean {
  return step === "done" || step === "failed";
}

/** What a rollout does, such as `deploy of release 3`. */
function titleOf({ kind, to }: RolloutView): string {
  if (kind === "secrets") return `restart of release ${to} with changed secrets`;
  if (kind === "rollback") return `rollback to release ${to}`;
  return kind === "deploy" ? `deploy of release ${to}` : kind;
}

/** A line for each thing that has happened between two views of a rollout. */
export function changeLines(before: RolloutView | undefined, view: RolloutView): string[] {
  const linesOf = (hasFailed: boolean) =>
    view.members.flatMap(({ id, name, state, problem }) => {
      const earlier = before?.members.find((each) => each.id === id)?.state;
      if (earlier === state || hasFailed !== (state === "failed")) return [];
      const text = progressText(view.kind, earlier, state);
      return text === undefined ? [] : `  ${name}: ${text}${problem ? `: ${problem}` : ""}`;
    });
  const title = `${view.app}: ${titleOf(view)} on ${counted(view.members.length, "member")}`;
  const startsReverting = view.step === "revert" && before?.step !== "revert";
  // A failure comes before what it causes.
  return [
    ...before === undefined ? [title, ...keptLines(view.kept)] : [],
    ...hookLines(view).slice(before === undefined ? 0 : hookLines(before).length),
    ...linesOf(true),
    ...startsReverting ? ["The rollout has failed; reverting"] : [],
    ...linesOf(false),
  ];
}

/** Like `changeLines`, but only the rollout's start and what its hooks have printed. */
export function briefLines(before: RolloutView | undefined, view: RolloutView): string[] {
  if (before === undefined) return [`The ${titleOf(view)} has started`, ...hookLines(view)];
  return hookLines(view).slice(hookLines(before).length);
}

/** Names the programs that a rollout does not restart. */
export function keptLines(kept: readonly string[] = []): string[] {
  return kept.length === 0 ? [] : [`  Not restarted: ${kept.join(", ")}`];
}

/** The error of a rollout that has failed, with the output of what has failed. */
export function rolloutError({ failure }: RolloutView): ClusterError {
  const { message = "The rollout failed", output: log = [], ...details } = failure ?? {};
  return new ClusterError("ROLLOUT_FAILED", message, { details: { ...details, log } });
}

/** The error of a release that is live, although these members may lack its access rules. */
export function unguardedError(members: readonly string[]): ClusterError {
  const reason = `The new access rule does not hold on ${members.join(", ")}, which may still ` +
    "serve the old release. A member catches up once it reaches the master: bring it back, or " +
    "turn it off and run muster remove";
  return new ClusterError("UNAVAILABLE", reason, {
    retryable: false,
    details: { members: [...members] },
  });
}

function hookLines({ hooks = [] }: RolloutView): string[] {
  return hooks.flatMap(({ member, lines }) => lines.map((line) => `    ${member} ${line}`));
}

/** `undefined` for the hooks' states in a rollout that runs no hooks. */
function progressText(
  kind: RolloutKind,
  earlier: MemberProgress | undefined,
  state: MemberProgress,
): string | undefined {
  if (kind !== "deploy" && /^(cop|install)/.test(state)) return undefined;
  if (kind === "undeploy" && state.startsWith("switch")) return state.replace("switch", "stopp");
  return earlier === "migrating" && state === "installed" ? "migrated" : PROGRESS[state] ?? state;
}

/** The members that a finished rollout has left behind. */
export function unfinishedLines({ members, step }: RolloutView): string[] {
  return members.flatMap(({ name, state, problem }) => {
    if (state === "away") {
      const warning = problem === undefined
        ? []
        : [`Warning: ${problem}; see muster ps once ${name} is back`];
      return [`${name} was away, and will catch up by itself`, ...warning];
    }
    if (state !== "failed" || step !== "done") return [];
    return `${name} was left behind: ${problem ?? "see muster releases"}`;
  });
}

/**
 * The last line of a command.
 *
 * @param live `undefined` if the cluster did not say.
 * @param rollout `unknown` if one may have started, and `undefined` if none has.
 */
export function liveLine(
  app: string,
  live: number | null | undefined,
  rollout: RolloutView | "unknown" | undefined,
  isDryRun: boolean,
): string {
  const state = live === undefined
    ? "the cluster did not say which release is live"
    : `${live === null ? "no release" : `release ${live}`} is live`;
  const advice = `see muster releases ${app}`;
  if (isDryRun) return `${app}: dry run, nothing was deployed; ${state}`;
  if (rollout === undefined) return `${app}: nothing has changed; ${state}`;
  if (rollout === "unknown") return `${app}: the rollout may have started (${advice}); ${state}`;
  if (!isOver(rollout)) return `${app}: the rollout goes on (${advice}); until it ends, ${state}`;
  if (rollout.step === "failed") return `${app}: the ${titleOf(rollout)} failed; ${state}`;
  return rollout.kind === "undeploy" ? `${app}: undeployed; ${state}` : `${app}: ${state}`;
}

/** A heading, and a line for each name with `+`, `~` or `-`. At most `most` are listed. */
export function changesLines(title: string, changes: Changes, most = Infinity): string[] {
  const { added, changed, removed } = changes;
  const signed = ([["+", added], ["~", changed], ["-", removed]] as const)
    .flatMap(([sign, names]) => names.map((name) => `  ${sign} ${name}`));
  if (signed.length === 0) return [`${title}: no change`];
  return [
    `${title}: ${added.length} added, ${changed.length} changed, ${removed.length} removed`,
    ...signed.slice(0, most),
    ...signed.length > most ? [`  and ${signed.length - most} more; --json lists them all`] : [],
  ];
}

/** A row for each application. `selected` is their project, if they were chosen by it. */
export function appsTable(
  apps: readonly AppView[],
  now: number,
  paint: Paint,
  selected?: string,
): string {
  if (apps.length === 0 && selected) return `The project ${selected} is undeployed`;
  if (apps.length === 0) return "There are no applications: see muster deploy --help";
  const hasEnvironments = apps.some(({ environment }) => environment);
  const hasProjects = apps.some(({ project }) => project !== selected);
  const rows = apps.map((app) => {
    const { name, live, releases, rollout, environment, project } = app;
    const release = releases.find(({ number }) => number === live);
    return [
      name,
      String(live ?? NOTHING),
      release === undefined ? NOTHING : ago(release.deployedAt, now),
      runningText(app) ?? NOTHING,
      rollout === null ? NOTHING : `${titleOf(rollout)}: ${rollout.step}`,
      ...hasEnvironments
        ? [environment ? `${environment.name} of ${environment.of}` : NOTHING]
        : [],
      ...hasProjects ? [project ?? NOTHING] : [],
    ];
  });
  const header = ["APP", "LIVE", "DEPLOYED", "RUNNING", "LAST ROLLOUT"];
  if (hasEnvironments) header.push("ENVIRONMENT");
  if (hasProjects) header.push("PROJECT");
  const notes = apps.flatMap((app) => faultsOfApp(app));
  return [table(header, rows, [1, 2, 3], paint), ...notes.map(sanitize)].join("\n");
}

/** An image's short name: without Docker Hub's prefix, and with 12 digits of its digest. */
function imageText({ source, digest }: { source: string; digest: string }): string {
  const name = source.replace(/^docker\.io\/(library\/)?|@sha256:.*/g, "");
  return `${name} (${digest.replace("sha256:", "").slice(0, 12)})`;
}

function imagesText(
  { image, programImages = {} }: Pick<ReleaseView, "image" | "programImages">,
): string {
  return [...image ? [image] : [], ...Object.values(programImages)].map(imageText).join(", ");
}

/** An application's releases, its members, its hooks' output, and an unsuccessful rollout. */
export function releasesText(view: AppView, now: number, paint: Paint): string {
  // The command prints the warnings separately.
  const notes = view.notes.filter((note) => !view.warnings?.includes(note));
  const hasImages = view.releases.some(({ image }) => image !== undefined);
  const releases = view.releases.map((
    { number, state, deployedAt, by, files, message, ...images },
  ) => [
    String(number),
    state,
    ago(deployedAt, now),
    authorOf(by),
    String(files.count),
    formatBytes(files.bytes),
    ...hasImages ? [imagesText(images) || NOTHING] : [],
    message,
  ]);
  const members = view.members.map(({ name, release, state, programs, problem }) => [
    name,
    String(release ?? NOTHING),
    problem === undefined ? state : `${state}: ${problem}`,
    programs.join(",") || NOTHING,
  ]);
  const header = [
    "RELEASE",
    "STATE",
    "DEPLOYED",
    "BY",
    "FILES",
    "SIZE",
    ...hasImages ? ["IMAGE"] : [],
    "MESSAGE",
  ];
  return [
    table(header, releases, [0, 2, 4, 5], paint),
    table(["MEMBER", "RELEASE", "STATE", "PROGRAMS"], members, [1], paint),
    volumesText(view.volumes ?? [], paint),
    ...view.cron?.map((program) => cronText(program, now, paint)) ?? [],
    [...rolloutLines(view.rollout), ...notes, ...relationLines(view)].map(legibleLine).join(
      "\n",
    ),
  ].filter((part) => part !== "").join("\n\n");
}

function relationLines({ name, project, environment, siblings }: AppView): string[] {
  return [
    ...project ? [`${name} is in the project ${project}`] : [],
    ...environment ? [`${name} is the environment ${environment.name} of ${environment.of}`] : [],
    ...siblings ? [`Other environments: ${siblings.join(", ")}`] : [],
  ];
}

/** One row for each copy of a volume, and then what is wrong. It is empty without volumes. */
export function volumesText(volumes: readonly VolumeView[], paint: Paint): string {
  const rows = volumes.flatMap((volume) => {
    const { app, name, path, copies, standby, previousCopies = [] } = volume;
    const previous = previousCopies.map((copy) => ({
      ...copy,
      state: `previous ${copy.id}`,
    }));
    const cells = [...copies, ...previous].map(({ member, state, bytes, directory }) => {
      const size = bytes === null ? NOTHING : formatBytes(bytes);
      const own = volume.replication?.copies.find((each) => each.member.id === member.id);
      const shown = own && state === "current" ? `copy ${own.number}, ${own.role}` : state;
      return [member.name, shown, size, directory ?? NOTHING];
    });
    if (standby?.member) {
      cells.push([standby.member.name, `standby, ${standbyStateText(standby)}`, NOTHING, NOTHING]);
    }
    return (cells.length > 0 ? cells : [Array<string>(4).fill(NOTHING)])
      .map((each) => [`${app}/${name}`, path ?? NOTHING, ...each]);
  });
  const notes = volumes.flatMap((volume) => {
    const { app, name, problem, replication, movingTo, moveFailure, restoredAt } = volume;
    return [
      problem,
      ...replication?.warnings ?? [],
      movingTo && `it is being moved to ${movingTo}`,
      volume.moveAwaits === "commands" && "the move waits for a command or cron run to end",
      restoredAt && `a backup replaced its files at ${new Date(restoredAt).toISOString()}`,
      moveFailure && `the last move failed: ${moveFailure}`,
    ].flatMap((note) => note ? sanitize(`${app}/${name}: ${note}`) : []);
  });
  const kept = volumes.flatMap(keptRoundsOf).map(({ text }) => sanitize(text));
  const header = ["VOLUME", "PATH", "MEMBER", "STATE", "SIZE", "DIRECTORY"];
  return [table(header, rows, [4], paint), ...notes, ...standbyNotes(volumes), ...kept].join("\n");
}

/** The volumes of an application share a standby, so each note about it appears once. */
function standbyNotes(volumes: readonly VolumeView[]): string[] {
  const notes = volumes.flatMap((volume) => {
    const { app, standby, problem } = volume;
    if (standby === undefined) return [];
    const why = standby.problem && standby.problem !== problem ? `: ${standby.problem}` : "";
    return [
      `${app}: ${standbyText(standby)}${why}`,
      standby.failover && failoverText(app, standby.failover),
      returnedCopyOf(volume)?.text,
    ];
  });
  return [...new Set(notes)].flatMap((note) => note ? sanitize(note) : []);
}

/** The copies of a replicated volume, as a table. */
export function copiesText(copies: readonly CopyView[], paint: Paint): string {
  const rows = copies.map(({ number, member, role, isReady, canTakeOver, lagBytes }) => [
    String(number),
    member.name,
    role,
    canTakeOver ? "can take over" : readinessText(isReady),
    lagBytes === undefined ? NOTHING : formatBytes(lagBytes),
  ]);
  return table(["COPY", "MEMBER", "ROLE", "STATE", "LAG"], rows, [4], paint);
}

function readinessText(isReady: boolean): string {
  return isReady ? "ready" : "not ready";
}

function rolloutLines(rollout: RolloutView | null): string[] {
  if (rollout === null) return [];
  const { failure, step, members, hooks } = rollout;
  const title = `The ${titleOf(rollout)}`;
  const output = hooks === undefined ? [] : [`${title} printed:`, ...hookLines(rollout)];
  const untried = members.flatMap(({ state, problem }) => state === "away" && problem || []);
  if (step === "done") return [...output, ...new Set(untried.map((why) => `${title}: ${why}`))];
  return [
    ...output,
    isOver(rollout) ? `${title} failed` : `${title} is in progress, at the step ${step}`,
    ...isOver(rollout) ? [] : members.map(({ name, state }) => `  ${name}: ${PROGRESS[state]}`),
    ...failure === null ? [] : [failure.message, ...failure.output.map((line) => `  ${line}`)],
  ];
}

function table(header: string[], rows: string[][], right: number[], paint: Paint): string {
  if (rows.length === 0) return "";
  const cells = [header.map((title) => paint("heading", title))]
    .concat(rows.map((row) => row.map(sanitize)));
  return formatTable(cells, right, { columns: paint.columns });
}

/** The token is named as `muster token list` names it. */
function authorOf({ user, principal }: Author): string {
  const token = principal?.replace(/^client:/, "token ");
  return user !== null && token !== undefined ? `${user} (${token})` : user ?? token ?? NOTHING;
}

function ago(at: number, now: number): string {
  return `${formatAge(Math.max(0, now - at))} ago`;
}

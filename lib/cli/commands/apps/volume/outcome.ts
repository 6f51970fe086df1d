/**
 * The last stage of `muster volume move`, `adopt` and `restore`: waits for the programs, and prints
 * where the volume is. A *previous copy* is what a restore or move has set aside.
 */
import {
  standbyText,
  type VolumeCopyView,
  type VolumeList,
  type VolumeView,
} from "../../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../../base/core/mod.ts";
import { awaitPrograms, MASTER_OUTAGE_MS } from "../../../../hosting/procedures/mod.ts";
import type { CommandContext } from "../../../context.ts";
import { EXIT } from "../../../exit_code.ts";
import { keptOverrides } from "../../../programs/overrides.ts";
import { sanitize } from "../../../terminal/mod.ts";
import type { AppSession } from "../app_session.ts";
import { awaitCopies } from "../copies.ts";
import type { VolumeRun } from "./run.ts";
import { viewIn, volumeOf } from "./arguments.ts";
import { printResult } from "../../../output/print_result.ts";

/** The members that hold a volume's current files. */
export function holdersOf(view: VolumeView | undefined): VolumeCopyView["member"][] {
  const held = view?.copies.filter(({ state }) => state !== "old" && state !== "unclaimed");
  return held?.map(({ member }) => member) ?? [];
}

/** Says where a volume is now. Throws if its programs should run there, and do not. */
export async function finish(
  run: VolumeRun,
  list: VolumeList,
  undoCommand?: string,
): Promise<number> {
  const { session, args, context } = run;
  const { app, volume } = volumeOf(args);
  const view = viewIn(list, args);
  if (view === undefined) throw new ClusterError("FAILED", `${app}/${volume} has been deleted`);
  if (view.replication && view.path !== null) return await finishCopies(run, list, view);
  const [holder] = holdersOf(view);
  const steps = await manualSteps(session, view, list);
  const shouldRun = holder !== undefined && isNeeded(view) && steps.length === 0;
  // Otherwise a move's last line would say that it still copies.
  if (shouldRun && undoCommand) session.say(`Starting the programs on ${holder.name}`);
  const failure = shouldRun ? await awaitPrograms(session, app, run.endAt, holder.id) : undefined;
  const place = `${app}/${volume} is on ${holderNames(view)}`;
  // The standby has usually caught up while the programs were starting.
  const standby = view.standby &&
    viewIn(await session.ask({ op: "volumes", app }).catch(() => list), args)?.standby;
  printResult(args, context, list, [
    ...keptLines(view),
    ...standby ? [`${app}: ${standbyText(standby)}`] : [],
    ...steps.map((step) => `Warning: ${step}`),
    ...shouldRun ? (await keptOverrides(args, context, app)).lines : [],
    place,
  ]);
  if (failure === undefined) return EXIT.done;
  await context.output.flush();
  const advice = `See muster logs ${app}${undoCommand ? `, or go back with ${undoCommand}` : ""}`;
  throw new ClusterError(
    "FAILED",
    `${place}, but ${app} does not run there: ${failure}. ${advice}`,
  );
}

/** `finish` for a replicated volume: waits for its copies, unless the operator must act first. */
async function finishCopies(run: VolumeRun, list: VolumeList, view: VolumeView): Promise<number> {
  const { session, args, context, endAt } = run;
  const steps = await manualAppSteps(session, view.app);
  if (view.replication?.phase === "stranded") {
    steps.push(`${view.app} is stopped, because ${view.problem}`);
  }
  if (steps.length === 0) steps.push(...await stopSteps(session, view.app));
  if (steps.length > 0) {
    session.warn(steps);
  } else {
    try {
      session.warn((await awaitCopies(session, context, view.app, { endAt })).warnings);
    } catch (error) {
      // An operator's stop may explain it. A member reports that only once it has the program.
      const stops = await stopSteps(session, view.app).catch(() => []);
      if (stops.length === 0) throw error;
      session.warn(stops);
    }
  }
  const after = { ...list, ...await session.ask({ op: "volumes", app: view.app }) };
  printResult(args, context, after, placeLines(viewIn(after, args) ?? view));
  return EXIT.done;
}

/** Says so if an operator has stopped a replicated program on all its members. */
async function stopSteps(session: AppSession, app: string): Promise<string[]> {
  const { placement } = await session.ask({ op: "show", app }, MASTER_OUTAGE_MS);
  return placement.filter(({ mode, members = [] }) =>
    mode === "copies" && members.some(({ state }) => state === "stopped") &&
    members.every(({ state }) => state === "stopped" || state === null)
  ).map(({ program }) => `${app}/${program} stays stopped, until muster start ${app}/${program}`);
}

/** Says where a replicated volume is, and which replaced files remain. */
export function placeLines(view: VolumeView): string[] {
  const title = `${view.app}/${view.name}`;
  const kept = `The replaced files stay until muster volume delete ${title} --previous`;
  return [
    ...keptLines(view),
    ...view.previousCopies ? [kept] : [],
    `${title} is on ${holderNames(view)}`,
  ];
}

/** Whether the live release's programs must run on the one member that has this volume. */
function isNeeded({ kind, path }: VolumeView): boolean {
  return kind === "single" && path !== null;
}

function holderNames(view: VolumeView): string {
  return holdersOf(view).map(({ name }) => name).join(", ");
}

/** What keeps the programs stopped until the operator runs another command. */
async function manualSteps(
  session: AppSession,
  view: VolumeView,
  { volumes }: VolumeList,
): Promise<string[]> {
  const { app, problem, copies } = view;
  const stopped = `${app} is stopped, because ${problem}`;
  if (!isNeeded(view)) return problem ? [stopped] : [];
  const isOnSameMember = (other: VolumeView) =>
    holdersOf(other)[0]?.id === holdersOf(view)[0]?.id &&
    !other.copies.some(({ state }) => state === "missing");
  const steps = volumes.filter((other) =>
    other !== view && isNeeded(other) && !isOnSameMember(other)
  )
    .map(({ name }) => `${app} is stopped until ${app}/${name} is there too`);
  // If an intact volume has a problem, its member does not match the "on" tags of a program.
  if (problem && copies.some(({ state }) => state === "current")) steps.push(stopped);
  return [...steps, ...await manualAppSteps(session, app)];
}

async function manualAppSteps(session: AppSession, app: string): Promise<string[]> {
  const { isHeld, lacksFiles } = await session.ask({ op: "show", app }, MASTER_OUTAGE_MS);
  if (isHeld) return [`${app} is stopped until muster resume`];
  return lacksFiles ? [`${app} is stopped until you deploy it again`] : [];
}

/** Names the copies that are kept, and how to use or delete them. */
export function keptLines(view: VolumeView): string[] {
  const title = `${view.app}/${view.name}`;
  const holder = holderNames(view);
  const lines = view.copies.filter(({ state }) => state === "old").map(({ member: { name } }) =>
    `${name} keeps an old copy, until muster volume delete ${title} --node ${name}`
  );
  const [newest, ...earlier] = (view.previousCopies ?? []).filter(({ member }) =>
    member.name === holder
  );
  if (newest === undefined) return lines;
  const flag = newest.id ? `--copy ${newest.id}` : "--previous";
  lines.push(
    `The previous copy stays: muster volume adopt ${title} ${holder} ${flag} returns to it, and ` +
      `muster volume delete ${title} ${flag} deletes it`,
  );
  if (earlier.length > 0) {
    lines.push(`Earlier copies stay too: ${earlier.map(({ id }) => id).join(", ")}`);
  }
  return lines;
}

/** Warns of the members that did not answer. */
export function warnOfSilent({ output }: CommandContext, { silent }: VolumeList): void {
  if (silent.length === 0) return;
  output.err(sanitize(`${silent.join(", ")} did not answer, and may have copies`));
}

/**
 * Orders the rollout of a replicated program, such as a database, so that it stays available.
 *
 * The program runs beside each copy of a volume with `copies`. The copies switch to the new release
 * one at a time: unready standbys first, then ready ones, and the primary last. Before a working
 * copy is stopped, those that have switched must be ready again. A failed rollout reverts in the
 * same order.
 */
import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { type CopyStatus, stopRank } from "../../../base/wire/mod.ts";
import {
  copiedVolume,
  type CopyHost,
  copyStatus,
  copyText,
  copyViews,
  primaryOf,
} from "../copies/mod.ts";
import { type AppProgram, programsOf } from "../config/mod.ts";
import { COPY_FAILOVER_MS } from "../limits.ts";
import type { CopyView, MemberProgress } from "../protocol/mod.ts";
import { type AppRecord, releaseOf, type Rollout } from "../records.ts";
import type { AppReport } from "./assignments.ts";

/** What these decisions need of the master's observations. */
interface CopiesObserved {
  /** How long the rollout has been waiting since the last copy finished, or the step began. */
  readonly waitedMs: Millis;
  member(id: NodeId): (CopyHost & { readonly report: AppReport | undefined }) | undefined;
}

/**
 * What a rollout does next: switch more copies, wait, or fail (`unproven`) because the copies did
 * not become healthy in time.
 */
export type CopiesTurn =
  | { readonly type: "switch"; readonly rollout: Rollout }
  | { readonly type: "wait" }
  | { readonly type: "unproven"; readonly reason: string };

type Copy = CopyView & CopyStatus;

/** How far the copies have got in the rollout's current direction. */
interface Progress {
  readonly rollout: Rollout;
  readonly isReverting: boolean;
  readonly waitedMs: Millis;
  readonly copies: readonly Copy[];
  readonly primary: CopyView | undefined;
  /** The copies that still have to switch, the next one first. */
  readonly waiting: readonly Copy[];
  /** The copies that have had their turn. */
  readonly finished: readonly Copy[];
}

const WAIT: CopiesTurn = { type: "wait" };
/** A member's states before, during and after its turn to switch to the new release. */
const FORWARD = { before: "installed", during: "switching", after: "switched" } as const;
/** A member's states before, during and after its turn to revert. */
const BACK = { before: "switched", during: "reverting", after: "reverted" } as const;

/**
 * Decides which copies switch next, in the rollout steps `switch` and `revert`.
 *
 * @returns `undefined` if the application has no copies, or all of them are done.
 */
export function copiesTurn(
  record: AppRecord,
  rollout: Rollout,
  observed: CopiesObserved,
): CopiesTurn | undefined {
  const progress = progressOf(record, rollout, observed);
  // A revert ends with its last copy, but a new release must then pass one more health check.
  const isReverted = progress.isReverting && progress.waiting.length === 0;
  if (progress.copies.length === 0 || isReverted) return undefined;
  const program = replicatedProgram(record, progress);
  if (program === undefined) return switchNextCopy(progress);
  return turnWithoutHealthCheck(progress) ?? turnAfterHealthCheck(progress, program);
}

function progressOf(record: AppRecord, rollout: Rollout, observed: CopiesObserved): Progress {
  const copies = copiesOf(record, observed).map(copyStatus);
  const isReverting = rollout.step === "revert";
  const { before, after } = isReverting ? BACK : FORWARD;
  const copiesInState = (wanted: MemberProgress): Copy[] =>
    copies.filter(({ member }) =>
      rollout.members.some(({ id, state }) => id === member.id && state === wanted)
    );
  return {
    rollout,
    isReverting,
    waitedMs: observed.waitedMs,
    copies,
    primary: primaryOf(copies),
    waiting: copiesInState(before).sort((a, b) => stopRank(a) - stopRank(b)),
    finished: copiesInState(after),
  };
}

/**
 * The replicated program of the release that the copies switch to: the one with `tcp.primary`, the
 * check that says which copy is the primary. An undeploy has none.
 */
function replicatedProgram(
  record: AppRecord,
  { rollout, isReverting }: Progress,
): AppProgram | undefined {
  const release = releaseOf(record, isReverting ? rollout.from : rollout.to);
  return release && programsOf(release.application).find(({ plan }) => plan.tcp?.primary);
}

/**
 * Decides what is next if the health of the finished copies does not matter; otherwise `undefined`.
 */
function turnWithoutHealthCheck(progress: Progress): CopiesTurn | undefined {
  const [next] = progress.waiting;
  if (next === undefined) return undefined;
  // A copy that has not reported to a new master looks unready, but may even be the primary.
  if (progress.copies.some(({ isUnreported }) => isUnreported)) return WAIT;
  if (progress.primary === undefined) return turnWithoutPrimary(progress);
  const isOutOfService = stopRank(next) === 0;
  return isOutOfService ? switchNextCopy(progress) : undefined;
}

/**
 * Waits for a possible failover. If there is still no primary, no client is being served, so all
 * remaining copies switch at once.
 */
function turnWithoutPrimary({ rollout, copies, waiting, waitedMs }: Progress): CopiesTurn {
  const mayFailOver = rollout.from !== null && copies.length > 1;
  return mayFailOver && waitedMs < COPY_FAILOVER_MS ? WAIT : switchCopies(rollout, waiting);
}

/** Continues once the copies are healthy. On a timeout a rollout fails, but a revert continues. */
function turnAfterHealthCheck(progress: Progress, program: AppProgram): CopiesTurn | undefined {
  const obstacle = readinessObstacle(progress) ?? switchoverObstacle(progress);
  if (obstacle === undefined) return switchNextCopy(progress);
  const timeoutMs = healthTimeoutMs(progress, program);
  if (progress.waitedMs < timeoutMs) return WAIT;
  if (progress.isReverting) return switchNextCopy(progress);
  return { type: "unproven", reason: `After ${Math.round(timeoutMs / 1_000)} s, ${obstacle}` };
}

/** Why the finished copies do not count as healthy yet, if they do not. */
function readinessObstacle({ rollout, finished, primary, waitedMs }: Progress): string | undefined {
  // The release is not to blame for a copy that was already broken, or still cloning the primary,
  // nor for the successor of an unready primary. The rollout waits only briefly for those.
  const isGracePeriod = waitedMs < COPY_FAILOVER_MS;
  const checked = finished
    .filter(({ role }) => role === "primary" || role === "standby")
    .filter(({ member }) => isGracePeriod || !rollout.unready?.includes(member.id));
  const exemptPrimary = rollout.hadUnreadyPrimary && !isGracePeriod ? primary : undefined;
  const unready = checked.find((copy) => !copy.isReady && copy !== exemptPrimary);
  if (unready !== undefined) return copyText(unready);
  return primary === undefined && checked.length > 0 ? "there is no primary" : undefined;
}

/**
 * Why the primary must not stop yet, if it is next. If a standby is ready, the rollout waits until
 * one can also take over.
 */
function switchoverObstacle({ copies, primary, waiting }: Progress): string | undefined {
  const isPrimaryNext = primary !== undefined && waiting[0] === primary;
  const hasReadyStandby = copies.some((copy) => copy !== primary && copy.isReady);
  const hasSuccessor = copies.some(({ canTakeOver }) => canTakeOver);
  const mustWait = isPrimaryNext && hasReadyStandby && !hasSuccessor;
  return mustWait ? "no other copy can take over from the primary" : undefined;
}

function healthTimeoutMs({ isReverting, waiting }: Progress, program: AppProgram): Millis {
  // A primary that the release has broken may be what keeps the reverted copies unready, so
  // waiting for them to start would only prolong the outage.
  if (isReverting && waiting[0]?.isReady === false) return COPY_FAILOVER_MS;
  return COPY_FAILOVER_MS + program.plan.supervision.startTimeoutMs;
}

/**
 * Adjusts a rollout that has just `failed`, which would revert all members at once. The members
 * whose copies may be in use stay `switched`, so that `copiesTurn` reverts them one at a time.
 */
export function withStaggeredRevert(
  record: AppRecord,
  before: Rollout,
  failed: Rollout,
  observed: CopiesObserved,
): Rollout {
  const mayBeInUse = copiesOf(record, observed)
    .filter((copy) => copy.isReady || copy.isUnreported || copy.role === "primary");
  const revertedLater = before.members
    .filter(({ id, state }) =>
      state === "switched" && mayBeInUse.some(({ member }) => member.id === id)
    );
  const members = failed.members.map((each) =>
    revertedLater.find(({ id }) => id === each.id) ?? each
  );
  return { ...failed, members };
}

function copiesOf(record: AppRecord, observed: CopiesObserved): CopyView[] {
  // No copy runs until an operator picks one with `muster volume adopt`, so the order does not
  // matter.
  if (copiedVolume(record)?.[1].copies.needsAdoption) return [];
  return copyViews(record, (id) => {
    const status = observed.member(id);
    return status && { ...status, reports: status.report ? [status.report] : [] };
  });
}

/** Starts the turn of the first waiting copy. Returns `undefined` if none is left. */
function switchNextCopy({ rollout, waiting: [next] }: Progress): CopiesTurn | undefined {
  return next && switchCopies(rollout, [next]);
}

/** Starts the turn of these copies, and records which were unready for `readinessObstacle`. */
function switchCopies(rollout: Rollout, copies: readonly CopyView[]): CopiesTurn {
  const { during: state } = rollout.step === "revert" ? BACK : FORWARD;
  const members = rollout.members.map((each) =>
    copies.some(({ member }) => member.id === each.id) ? { ...each, state } : each
  );
  // Without a previous release nothing has been running, so no copy counts as already broken.
  const alreadyUnready = copies.filter(({ isReady }) => !isReady && rollout.from !== null);
  const unready = [...rollout.unready ?? [], ...alreadyUnready.map(({ member }) => member.id)];
  const next: Rollout = {
    ...rollout,
    members,
    unready,
    ...primaryOf(alreadyUnready) && { hadUnreadyPrimary: true },
  };
  return { type: "switch", rollout: next };
}

/** The order in which the copies of a volume switch: one at a time, and the primary last. */
import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { stopRank } from "../../../base/wire/mod.ts";
import {
  copiedVolume,
  type CopyHost,
  copyStatus,
  copyText,
  copyViews,
  primaryOf,
} from "../copies/mod.ts";
import { programsOf } from "../config/mod.ts";
import { COPY_FAILOVER_MS } from "../limits.ts";
import type { CopyView, MemberProgress } from "../protocol/mod.ts";
import { type AppRecord, releaseOf, type Rollout } from "../records.ts";
import type { AppReport } from "./assignments.ts";

interface CopiesObserved {
  readonly waitedMs: Millis;
  member(id: NodeId): (CopyHost & { readonly report: AppReport | undefined }) | undefined;
}

/** What the copies allow a rollout to do next. */
export type CopiesTurn =
  | { readonly type: "switch"; readonly rollout: Rollout }
  | { readonly type: "wait" }
  | { readonly type: "unproven"; readonly reason: string };

const WAIT: CopiesTurn = { type: "wait" };
/** A member's states before, during and after its turn. */
const FORWARD = { before: "installed", during: "switching", after: "switched" } as const;
const BACK = { before: "switched", during: "reverting", after: "reverted" } as const;

/** For the steps `switch` and `revert`. Returns `undefined` once the copies are done. */
export function copiesTurn(
  record: AppRecord,
  rollout: Rollout,
  observed: CopiesObserved,
): CopiesTurn | undefined {
  const copies = copiesOf(record, observed).map(copyStatus);
  const isBack = rollout.step === "revert";
  const { before, after } = isBack ? BACK : FORWARD;
  const having = (wanted: MemberProgress): typeof copies =>
    copies.filter(({ member }) =>
      rollout.members.some(({ id, state }) => id === member.id && state === wanted)
    );
  const waiting = having(before).sort((a, b) => stopRank(a) - stopRank(b));
  const [next] = waiting;
  if (copies.length === 0 || (isBack && next === undefined)) return undefined;
  const turn = next && turnOf(rollout, [next]);
  const release = releaseOf(record, isBack ? rollout.from : rollout.to);
  const program = release && programsOf(release.application).find(({ plan }) => plan.tcp?.primary);
  if (program === undefined) return turn;

  if (next !== undefined && copies.some(({ isUnreported }) => isUnreported)) return WAIT;
  const primary = primaryOf(copies);
  const isEarly = observed.waitedMs < COPY_FAILOVER_MS;
  if (next !== undefined && primary === undefined) {
    // A failover may be in progress.
    const mayFailOver = rollout.from !== null && copies.length > 1;
    return mayFailOver && isEarly ? WAIT : turnOf(rollout, waiting);
  }
  if (next !== undefined && stopRank(next) === 0) return turn;
  // A release is not to blame for a copy that it found broken, or in a long clone.
  const judged = having(after).filter(({ role, member }) =>
    (role === "primary" || role === "standby") && (isEarly || !rollout.unready?.includes(member.id))
  );
  const excused = rollout.hadUnreadyPrimary && !isEarly ? primary : undefined;
  const unready = judged.find((copy) => !copy.isReady && copy !== excused);
  const hasStandby = copies.some((copy) => copy !== primary && copy.isReady);
  let obstacle = unready && copyText(unready);
  if (primary === undefined && judged.length > 0) obstacle ??= "there is no primary";
  if (next && next === primary && hasStandby && !copies.some(({ canTakeOver }) => canTakeOver)) {
    obstacle ??= "no other copy can take over from the primary";
  }
  if (obstacle === undefined) return turn;
  // A primary that the release has broken may be what keeps the reverted copies unready.
  const revertsUnready = isBack && next?.isReady === false;
  const startMs = revertsUnready ? 0 : program.plan.supervision.startTimeoutMs;
  const limitMs = COPY_FAILOVER_MS + startMs;
  if (observed.waitedMs < limitMs) return WAIT;
  if (isBack) return turn;
  return { type: "unproven", reason: `After ${Math.round(limitMs / 1_000)} s, ${obstacle}` };
}

/** A rollout that has just failed, in which the copies in use wait for their turn to go back. */
export function sparingCopies(
  record: AppRecord,
  before: Rollout,
  failed: Rollout,
  observed: CopiesObserved,
): Rollout {
  const mayBeInUse = copiesOf(record, observed)
    .filter((copy) => copy.isReady || copy.isUnreported || copy.role === "primary");
  const spared = before.members
    .filter(({ id, state }) =>
      state === "switched" && mayBeInUse.some(({ member }) => member.id === id)
    );
  const members = failed.members.map((each) => spared.find(({ id }) => id === each.id) ?? each);
  return { ...failed, members };
}

function copiesOf(record: AppRecord, observed: CopiesObserved): CopyView[] {
  if (copiedVolume(record)?.[1].copies.needsAdoption) return [];
  return copyViews(record, (id) => {
    const status = observed.member(id);
    return status && { ...status, reports: status.report ? [status.report] : [] };
  });
}

function turnOf(rollout: Rollout, copies: readonly CopyView[]): CopiesTurn {
  const { during: state } = rollout.step === "revert" ? BACK : FORWARD;
  const members = rollout.members.map((each) =>
    copies.some(({ member }) => member.id === each.id) ? { ...each, state } : each
  );
  const found = copies.filter(({ isReady }) => !isReady && rollout.from !== null);
  const unready = [...rollout.unready ?? [], ...found.map(({ member }) => member.id)];
  const next: Rollout = {
    ...rollout,
    members,
    unready,
    ...primaryOf(found) && { hadUnreadyPrimary: true },
  };
  return { type: "switch", rollout: next };
}

/** The order in which the copies of a volume switch: one at a time, and the primary last. */
import type { NodeId } from "../../core/mod.ts";
import { copiedVolume, copyText, copyViews, primaryOf } from "../copies/mod.ts";
import { programsOf } from "../files/mod.ts";
import { COPY_FAILOVER_MS } from "../limits.ts";
import type { CopyView } from "../protocol/mod.ts";
import { type AppRecord, releaseOf, type Rollout } from "../records.ts";
import type { Observed } from "./machine.ts";

/** What the copies allow a rollout to do next. */
export type CopiesTurn =
  | { readonly type: "switch"; readonly members: readonly NodeId[] }
  | { readonly type: "wait" }
  | { readonly type: "unproven"; readonly reason: string };

/** Returns `undefined` once the copies have nothing more to say. */
export function copiesTurn(
  record: AppRecord,
  rollout: Rollout,
  { member: statusOf, waitedMs }: Pick<Observed, "member" | "waitedMs">,
): CopiesTurn | undefined {
  const [, volume] = copiedVolume(record) ?? [];
  if (volume === undefined || volume.copies.needsAdoption) return undefined;
  const copies = copyViews(record, (id) => {
    const status = statusOf(id);
    return status && { isPresent: status.isPresent, reports: status.report ? [status.report] : [] };
  });
  const stateOf = ({ member }: CopyView) =>
    rollout.members.find(({ id }) => id === member.id)?.state;
  const waiting = copies.filter((copy) => stateOf(copy) === "installed")
    .sort((a, b) => rankOf(a) - rankOf(b));
  const [next] = waiting;
  const release = releaseOf(record, rollout.to);
  const program = release && programsOf(release.application).find(({ plan }) => plan.tcp?.primary);
  if (program === undefined) return next && turnOf([next]);

  const primary = primaryOf(copies);
  if (next !== undefined && primary === undefined) {
    // A failover may be in progress, or this master may lack the members' reports.
    return rollout.from !== null && waitedMs < COPY_FAILOVER_MS
      ? { type: "wait" }
      : turnOf(waiting);
  }
  if (next !== undefined && rankOf(next) === 0) return turnOf([next]);
  const running = copies.filter(({ role }) => role === "primary" || role === "standby");
  const unready = running.find((copy) => stateOf(copy) === "switched" && !copy.isReady);
  const hasStandby = running.some((copy) => copy !== primary && copy.isReady);
  let obstacle = unready && copyText(unready);
  if (primary === undefined && running.length > 0) obstacle ??= "there is no primary";
  if (next === primary && hasStandby && !running.some(({ canTakeOver }) => canTakeOver)) {
    obstacle ??= "no other copy can take over from the primary";
  }
  if (obstacle === undefined) return next && turnOf([next]);
  const limitMs = COPY_FAILOVER_MS + program.plan.supervision.startTimeoutMs;
  if (waitedMs < limitMs) return { type: "wait" };
  return { type: "unproven", reason: `After ${Math.round(limitMs / 1_000)} s, ${obstacle}` };
}

function rankOf({ role, isReady, canTakeOver }: CopyView): number {
  return role === "primary" ? 3 : Number(isReady) + Number(canTakeOver);
}

function turnOf(copies: readonly CopyView[]): CopiesTurn {
  return { type: "switch", members: copies.map(({ member }) => member.id) };
}

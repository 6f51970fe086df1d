/**
 * What the restart or removal of a member means for applications with a *standby*: a live copy
 * of their volumes on a second member, which takes over if their *holder* fails.
 */
import { isLive, type Millis, sleep } from "../../../base/core/mod.ts";
import type { MemberView } from "../../../base/wire/mod.ts";
import type { VolumeView } from "../../../hosting/apps/protocol/mod.ts";
import { failure } from "./checks.ts";
import type { Cluster } from "./cluster.ts";
import { MACHINE_RETRY_MS, MACHINE_STANDBY_AGE_MS } from "./limits.ts";

type Member = Pick<MemberView, "id" | "name">;

/**
 * Gives standbys time to become ready before a member restarts, in case it does not come back. A
 * restart itself loses no writes, and the upgrade may be the fix for a standby, so this only warns.
 */
export async function awaitStandbys(cluster: Cluster, member: Member): Promise<void> {
  const { session } = cluster;
  const { clock } = session.context.ports();
  const giveUpAt = clock.now() + session.startMs;
  let unready = unreadyStandbys(member, await cluster.standbyVolumes());
  while (unready.some(isSettling) && clock.now() < giveUpAt) {
    await sleep(clock, MACHINE_RETRY_MS);
    unready = unreadyStandbys(member, await cluster.standbyVolumes());
  }
  for (const app of new Set(unready.map(({ app }) => app))) {
    session.warn(`the standby of ${app} is not ready to take over: see muster volume list`);
  }
}

/**
 * Waits until the standbys that involve a member are ready, or throws. A drain would otherwise copy
 * whole volumes to a third member, or fail.
 */
export async function requireStandbys(
  cluster: Cluster,
  member: Member,
  timeoutMs: Millis,
): Promise<void> {
  const { clock } = cluster.session.context.ports();
  const giveUpAt = clock.now() + timeoutMs;
  while (true) {
    const { apps } = await cluster.apps();
    const unready = unreadyStandbys(member, apps.flatMap(({ volumes = [] }) => volumes))
      .find(blocksDrain);
    if (unready === undefined) return;
    if (clock.now() >= giveUpAt) {
      throw failure(`The standby of ${unready.app} is not ready: see muster volume list`);
    }
    await sleep(clock, MACHINE_RETRY_MS);
  }
}

/** The volumes that a member holds or is the standby of, and that could not fail over now. */
export function unreadyStandbys({ id }: Member, volumes: readonly VolumeView[]): VolumeView[] {
  return volumes.filter((volume) => {
    const { standby, movingTo } = volume;
    if (standby === undefined || standby.awaitsHosts) return false;
    const isInvolved = standby.member?.id === id || heldCopy(volume)?.member.id === id;
    return isInvolved && (standby.state !== "ready" || movingTo !== undefined);
  });
}

/** Why a member cannot be removed: it is a volume's holder or standby in an unfinished failover. */
export function failoverProblem({ id, name }: Member, volume: VolumeView): string | undefined {
  const { app, standby } = volume;
  const held = heldCopy(volume);
  if (!standby?.member || (id !== standby.member.id && id !== held?.member.id)) return undefined;
  const isInDoubt = standby.state === "taking-over" || standby.state === "undecided";
  if (held?.state === "current" && !isInDoubt) return undefined;
  return `${name} has a copy of ${app}/${volume.name}, and the standby has not taken over: see ` +
    `muster volume list, or give that copy up with muster remove ${name}`;
}

/** What applications with a standby lose when a member is removed. */
export function standbyWarnings(
  { id, name, state }: Pick<MemberView, "id" | "name" | "state">,
  volumes: readonly VolumeView[],
): string[] {
  const warnings = volumes.flatMap(({ app, standby }) => {
    if (standby?.member?.id === id) {
      return `${name} has the standby of ${app}, which cannot fail over until another member has ` +
        "a full copy: see muster volume list";
    }
    // After a failover, the old holder may have later writes. If it is up again, it reports them as
    // a previous copy, which has its own warning.
    if (standby?.failover?.from !== name || isLive(state)) return [];
    return `${name} may have writes of ${app} that never reached the standby. Before you erase ` +
      `the host, save what you need from volumes/${app} in its data directory`;
  });
  return [...new Set(warnings)];
}

/** Whether a standby is likely to become ready without an operator. */
function isSettling({ standby }: VolumeView): boolean {
  const { state, isInSync, problem } = standby ?? {};
  return state === "away" || (state === "behind" && isInSync === false) || problem === undefined;
}

/**
 * Whether a drain must wait for an unready standby. It need not if no member can take the standby,
 * or if that gets rounds and merely stays out of sync: a handover loses nothing even then.
 */
function blocksDrain({ standby, movingTo }: VolumeView): boolean {
  const { state, staysBehind, ageMs } = standby ?? {};
  if (state !== "behind" || !staysBehind || movingTo) return state !== "unplaced";
  return (ageMs ?? Infinity) > MACHINE_STANDBY_AGE_MS;
}

/** The files of a volume on its holder, the member that runs the application. */
function heldCopy({ copies }: VolumeView): VolumeView["copies"][number] | undefined {
  return copies.find(({ state }) => state === "current" || state === "away" || state === "missing");
}

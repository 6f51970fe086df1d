/**
 * A project's lock, which the master takes and renews for a command. A deploy token therefore needs
 * no right to locks or leases. It is an ordinary lock, for which older commands wait too.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import { resultOf, type SharedState } from "../../../cluster/state/mod.ts";
import { lockKey } from "../../../cluster/state/store/mod.ts";
import {
  type AppReply,
  type AppRequest,
  PROJECT_LOCK_MS,
  type ProjectLock,
  projectLockName,
} from "../protocol/mod.ts";

/** Takes, renews or releases a lock. `held` is `null` unless the caller has it afterwards. */
export async function serveProjectLock(
  state: SharedState,
  { project, lease, release }: AppRequest<"lock-project">,
): Promise<AppReply<"lock-project">> {
  if (lease === undefined) return await acquire(state, project);
  // The lease must be this project's, or a caller could end any lease of the cluster.
  const token = await fencingTokenOf(state, { project, lease });
  if (token === undefined) return { held: null };
  if (release) {
    await state.endLease(lease);
    return { held: null };
  }
  const { lost } = resultOf(await state.apply({ type: "keep-alive", leases: [lease] }));
  return { held: lost.leases.length > 0 ? null : { lease, token } };
}

async function acquire(state: SharedState, project: string): Promise<AppReply<"lock-project">> {
  const name = projectLockName(project);
  const { lease } = resultOf(await state.apply({ type: "lease-grant", ttlMs: PROJECT_LOCK_MS }));
  const { token } = resultOf(await state.apply({ type: "lock-acquire", name, lease, wait: false }));
  if (token !== undefined) return { held: { lease, token } };
  await state.endLease(lease);
  return { held: null };
}

/** The fencing token of a lock; `undefined` if its lease does not hold it. */
export async function fencingTokenOf(
  state: SharedState,
  { project, lease }: ProjectLock,
): Promise<number | undefined> {
  const claim = await state.kv.get<{ state: string }>(lockKey(projectLockName(project), lease));
  return claim?.value.state === "held" ? claim.modRevision : undefined;
}

/**
 * Refuses the request of a command that has lost its lock, and otherwise returns the fencing token.
 * Call it in `Driver.inTurn`, which the lock's next holder waits for.
 */
export async function checkProjectLock(
  { state }: { readonly state: SharedState },
  lock: ProjectLock,
): Promise<number> {
  const token = await fencingTokenOf(state, lock);
  if (token !== undefined) return token;
  const reason = `This command has lost the lock of ${lock.project}: run it again`;
  throw new ClusterError("LEASE_NOT_FOUND", reason);
}

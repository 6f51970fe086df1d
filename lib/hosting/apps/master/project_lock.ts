/**
 * A project's lock, which the master takes and renews for a command. A deploy token therefore needs
 * no right to locks or leases. It is an ordinary lock, which `muster locks` lists.
 */
import { ClusterError, DELEGATED_PRINCIPAL } from "../../../base/core/mod.ts";
import { resultOf, type SharedState } from "../../../cluster/state/mod.ts";
import { lockKey } from "../../../cluster/state/store/mod.ts";
import {
  type AppReply,
  type AppRequest,
  PROJECT_LOCK_MS,
  type ProjectLock,
  projectLockName,
} from "../protocol/mod.ts";

/**
 * Takes, renews or releases a lock. `held` is `null` unless the caller has it afterwards.
 *
 * @param client the caller's principal, in a secured cluster.
 */
export async function serveProjectLock(
  state: SharedState,
  { project, lease, release }: AppRequest<"lock-project">,
  client: string | null,
): Promise<AppReply<"lock-project">> {
  const owner = client === null ? {} : { principal: DELEGATED_PRINCIPAL + client };
  if (lease === undefined) return await acquire(state, project, owner);
  // A right to one project must not keep the lock of another.
  const token = await fencingTokenOf(state, { project, lease });
  if (token === undefined) return { held: null };
  // Another owner's lease counts as lost, so a deploy token cannot end or prolong an admin's.
  const { lost } = resultOf(await state.apply({ type: "keep-alive", leases: [lease], ...owner }));
  if (lost.leases.length > 0) return { held: null };
  if (release) await state.endLease(lease);
  return { held: release ? null : { lease, token } };
}

async function acquire(
  state: SharedState,
  project: string,
  owner: { readonly principal?: string },
): Promise<AppReply<"lock-project">> {
  const name = projectLockName(project);
  const grant = { type: "lease-grant", ttlMs: PROJECT_LOCK_MS, ...owner } as const;
  const { lease } = resultOf(await state.apply(grant));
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

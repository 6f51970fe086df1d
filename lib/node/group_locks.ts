/**
 * Keeps clients from blocking singletons: programs, or groups of them, that run only on the member
 * that holds the lock `group/NAME`. A client that took that lock would keep them from starting.
 *
 * The locks cannot be renamed, because members of all versions must agree on the name. Nor can the
 * prefix be reserved, because users' programs may use it for their own locks. Instead, a member
 * denies clients the locks of the groups that it knows, and if a client gets such a lock anyway, a
 * member that wants to run the group revokes the client's lease, which frees the lock.
 *
 * @module
 */
import { APP_TABLE, type AppTable } from "../hosting/apps/mod.ts";
import { CALL_TIMEOUT_MS, type Json, type NodeId } from "../base/core/mod.ts";
import type { MemberCalls } from "../base/rpc/mod.ts";
import { type EvictClaims, LOCKS_SERVICE, type SharedState } from "../cluster/state/mod.ts";
import { type LeaseView, readLocks } from "../base/wire/mod.ts";

/**
 * The principal (identity) of every admin token starts with this. Only admin tokens can have the
 * `operate` permission, which allows taking a group's lock.
 */
const PRIVILEGED_PRINCIPAL = "client:a";

/**
 * Whether a live release has the singleton or group `APP/NAME`. It reads this member's replica of
 * the applications table, so the member must have one.
 */
export function isDeployedGroup(state: Pick<SharedState, "table">, group: string): boolean {
  const [app = "", name = ""] = group.split(/\/(.*)/s);
  const record = state.table<AppTable, never>(APP_TABLE).copy.apps.get(app);
  const live = record?.releases.find(({ number }) => number === record.live?.release);
  if (live === undefined) return false;
  const { groups, programs } = live.application;
  return Object.hasOwn(groups, name) || programs[name]?.["singleton"] === true;
}

/**
 * Returns a function that revokes the leases of the non-admin clients that hold or wait for a
 * group's lock, and tells whether there were any.
 */
export function clientEviction(
  lock: string,
  self: NodeId,
  calls: MemberCalls,
  state: Pick<SharedState, "endLease">,
): EvictClaims {
  return async ({ timeoutMs = CALL_TIMEOUT_MS, signal }) => {
    const list = (body: Json) =>
      calls.call(self, {
        service: LOCKS_SERVICE.name,
        body,
        timeoutMs: Math.ceil(timeoutMs),
        signal,
      });
    const claims = await claimsTo(lock, list);
    const evicted = claims.filter(({ owner }) => owner?.startsWith(PRIVILEGED_PRINCIPAL) === false);
    await Promise.all(evicted.map(({ lease }) => state.endLease(lease)));
    return evicted.length > 0;
  };
}

/** The holder and the waiters of a lock, from the paginated list of locks. */
async function claimsTo(lock: string, list: (body: Json) => Promise<Json>): Promise<LeaseView[]> {
  let after: Json | undefined;
  do {
    const page = await list({ op: "locks", prefix: lock, ...after !== undefined && { after } });
    const found = readLocks(page).find(({ name }) => name === lock);
    if (found !== undefined) return [found.holder, ...found.waiters];
    after = (page as { next?: Json }).next;
  } while (after !== undefined);
  return [];
}

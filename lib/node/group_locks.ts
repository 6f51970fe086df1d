/**
 * Keeps clients from blocking singletons and singleton groups.
 *
 * Their locks are named `group/NAME`, on which members of all versions must agree. Programs may use
 * such names for their own locks, so the prefix cannot be reserved. Instead, a member refuses the
 * locks of the groups that it knows, and a group revokes the claims that clients made anyway.
 *
 * @module
 */
import { APP_TABLE, type AppTable } from "../hosting/apps/mod.ts";
import { CALL_TIMEOUT_MS, type Json, type NodeId } from "../base/core/mod.ts";
import type { MemberCalls } from "../base/rpc/mod.ts";
import { type EvictClaims, LOCKS_SERVICE, type SharedState } from "../cluster/state/mod.ts";
import { type LeaseView, readLocks } from "../base/wire/mod.ts";

/** Starts the principal of a token of the kind `admin`, the only kind that can have `operate`. */
const PRIVILEGED_PRINCIPAL = "client:a";

/** Whether a live release has the singleton or group `APP/NAME`. It needs a replica. */
export function isDeployedGroup(state: Pick<SharedState, "table">, group: string): boolean {
  const [app = "", name = ""] = group.split(/\/(.*)/s);
  const record = state.table<AppTable, never>(APP_TABLE).copy.apps.get(app);
  const live = record?.releases.find(({ number }) => number === record.live?.release);
  if (live === undefined) return false;
  const { groups, programs } = live.application;
  return Object.hasOwn(groups, name) || programs[name]?.["singleton"] === true;
}

/** Revokes the leases of the unprivileged clients that hold or wait for a group's lock. */
export function clientEviction(
  lock: string,
  self: NodeId,
  calls: MemberCalls,
  state: Pick<SharedState, "endLease">,
): EvictClaims {
  return async ({ timeoutMs = CALL_TIMEOUT_MS, signal }) => {
    const list = (body: Json) =>
      calls.call(self, { service: LOCKS_SERVICE, body, timeoutMs: Math.ceil(timeoutMs), signal });
    const claims = await claimsTo(lock, list);
    const evicted = claims.filter(({ owner }) => owner?.startsWith(PRIVILEGED_PRINCIPAL) === false);
    await Promise.all(evicted.map(({ lease }) => state.endLease(lease)));
    return evicted.length > 0;
  };
}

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

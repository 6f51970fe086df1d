import { ClusterError, isJsonObject, type Json } from "../../../base/core/mod.ts";
import {
  type LeaseWithKeys,
  type LockView,
  readLeases,
  readLocks,
} from "../../../base/wire/mod.ts";
import { LOCK_PAGES } from "./limits.ts";
import type { SurveyAccess } from "./asked_members.ts";

/**
 * Lists the master's held locks whose names start with `prefix`, with holders and waiters.
 *
 * @throws {ClusterError} `NO_QUORUM` if there is no master.
 */
export async function clusterLocks(
  access: SurveyAccess,
  prefix = "",
): Promise<{ locks: LockView[] }> {
  const locks = new Map<string, LockView>();
  for await (const page of pagesOf(access, { op: "locks", prefix })) {
    // A lock that changed hands between two pages may be on both.
    for (const lock of readLocks(page)) locks.set(lock.name, lock);
  }
  return { locks: [...locks.values()].toSorted((a, b) => a.name < b.name ? -1 : 1) };
}

/**
 * Lists the master's live leases, by id.
 *
 * @throws {ClusterError} `NO_QUORUM` if there is no master.
 */
export async function clusterLeases(access: SurveyAccess): Promise<{ leases: LeaseWithKeys[] }> {
  const leases: LeaseWithKeys[] = [];
  for await (const page of pagesOf(access, { op: "leases" })) leases.push(...readLeases(page));
  return { leases };
}

async function* pagesOf(
  access: SurveyAccess,
  request: Readonly<Record<string, Json>>,
): AsyncGenerator<Json> {
  let body: Json = request;
  for (let pages = 0; pages < LOCK_PAGES; pages++) {
    const { client, timeoutMs } = access;
    const page: Json = await client.call({ service: "muster.locks", body, timeoutMs });
    yield page;
    const next = isJsonObject(page) ? page["next"] as Json | undefined : undefined;
    if (next === undefined) return;
    body = { ...request, after: next };
  }
  throw new ClusterError("BAD_MESSAGE", "The lock list has too many pages");
}

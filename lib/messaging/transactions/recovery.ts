/**
 * The master's side of two-phase commit recovery. A branch is one participant's share of a
 * transaction, and a `gid` is its id. Members and workers periodically list the unfinished branches
 * in their databases, and the master tells them which to commit, abort or leave alone. It decides
 * from the ledger, the replicated table of transactions.
 */
import type { ClusterError } from "../../base/core/mod.ts";
import { decisionOf, type TxRecord, type Verdict } from "./coordinator/mod.ts";
import type { StoreReport } from "./envelopes.ts";
import type { Master } from "./master.ts";
import { CONFIRMED } from "./members.ts";
import {
  type Decision,
  parseGid,
  type PreparedBranch,
  programIn,
  RECOVERY_MS,
  TX_BATCH,
} from "./protocol/mod.ts";

/**
 * Decides what to do with an unfinished branch that a member or worker has listed. The caller must
 * have confirmed the master's leadership after the branch was listed, or a stale master could abort
 * a newer transaction.
 */
export async function judge(
  master: Master,
  branch: PreparedBranch,
  isPrepared: boolean,
): Promise<Verdict> {
  const id = parseGid(branch.gid)?.id ?? "";
  const verdict = verdictOf(master, id);
  const isInLedger = master.store.ledger.records.get(id)?.branches
    .some(({ gid }) => gid === branch.gid);
  // The outcome is unknown, so the branch is recorded for an operator to resolve. If the ledger is
  // full, new transactions are refused for a while to make room.
  if (verdict === "in-doubt" && isPrepared && !isInLedger) {
    const { clock } = master.context.node.ports;
    const now = Math.round(clock.wallTime());
    await master.apply({ op: "adopt", id, branch, now }).catch(({ code }: ClusterError) => {
      if (code === "TOO_MANY") master.reservedUntil = clock.now() + 2 * RECOVERY_MS;
    });
  }
  if (isPrepared) master.input({ type: "found", id });
  // If the coordinator is still finishing this branch, the member would only race with it.
  const isBeingFinished = branch.resource !== null && master.coordinator.obstacle(id, branch.gid);
  return isBeingFinished ? "wait" : verdict;
}

function verdictOf(master: Master, id: string): Verdict {
  const { store, context: { cluster } } = master;
  // With the option `deferLog`, an active transaction may exist only in the master's memory. The
  // ledger would not find it, and would presume that it has aborted.
  if (master.recordOf(id)?.state === "active") return "wait";
  return store.ledger.verdict(id, { cluster, epoch: store.epoch });
}

/**
 * Handles a worker's report on its store, a database that workers on several members share. A
 * worker confirms a branch by reporting it as `finished`.
 *
 * @returns the branches to `commit` and to `abort` there. These include unconfirmed branches that
 *   are no longer prepared, since a worker can die between its commit and its confirmation. `keep`
 *   lists the branches, of any program, whose proof of commit the store must not delete yet.
 */
export async function recoverStore(
  master: Master,
  program: string,
  { store, prepared, open, finished }: StoreReport,
): Promise<Record<Decision | "keep", string[]>> {
  const verdicts = new Map<string, Verdict | undefined>();
  const listed = [...prepared, ...open].filter((gid) => parseGid(gid)?.branch === gid);
  // This checks that this node is still the master, as `judge` requires.
  if (listed.length > 0) await master.confirm();
  await Promise.all(listed.map(async (gid) => {
    verdicts.set(gid, await judge(master, { gid, resource: null, store }, prepared.includes(gid)));
  }));
  const confirmed = new Set(finished);
  const unconfirmed = [...master.coordinator.unconfirmedIn(store)];
  for (const { record, gid } of unconfirmed) {
    if (!mayConfirm(program, record, gid)) continue;
    // A confirmation is ignored if the branch is still listed: a failover of the store undid it.
    if (confirmed.has(gid) && !verdicts.has(gid)) {
      master.input({ type: "tried", id: record.id, gid, result: CONFIRMED });
    } else if (verdicts.size < TX_BATCH) {
      verdicts.set(gid, decisionOf(record));
    }
  }
  const decided = (decision: Decision): string[] =>
    [...verdicts.keys()].filter((gid) => verdicts.get(gid) === decision);
  return { commit: decided("commit"), abort: decided("abort"), keep: unfinishedIn(master, store) };
}

/**
 * A store's branches of all unfinished transactions. Confirmed branches count too, because
 * confirmations are not logged, and the next master would ask for them again.
 */
function unfinishedIn({ store: { ledger } }: Master, store: string): string[] {
  const branches = [...ledger.open].flatMap((id) => ledger.records.get(id)?.branches ?? []);
  const inStore = branches.filter((branch) => branch.store === store);
  return inStore.slice(0, TX_BATCH).map(({ gid }) => gid);
}

/**
 * Only the program that ran a branch may confirm it. Another program's store may be a clone with
 * the same name, which has never had the branch.
 */
function mayConfirm(program: string, { participants }: TxRecord, gid: string): boolean {
  const participant = participants[parseGid(gid)?.participant ?? 0];
  return participant === undefined || programIn(participant.nonce) === program;
}

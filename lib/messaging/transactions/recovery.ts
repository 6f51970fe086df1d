import type { ClusterError } from "../../base/core/mod.ts";
import { decisionOf, type TxRecord, type Verdict } from "./coordinator/mod.ts";
import type { Master } from "./master.ts";
import { CONFIRMED, type StoreReport } from "./members.ts";
import {
  type Decision,
  parseGid,
  type PreparedBranch,
  programIn,
  RECOVERY_MS,
  TX_BATCH,
} from "./protocol/mod.ts";

/** What to do with a branch. The master must have been confirmed after the branch was listed. */
export async function judge(
  master: Master,
  branch: PreparedBranch,
  isPrepared: boolean,
): Promise<Verdict> {
  const id = parseGid(branch.gid)?.id ?? "";
  const verdict = verdictOf(master, id);
  const isListed = master.store.ledger.records.get(id)?.branches
    .some(({ gid }) => gid === branch.gid);
  if (verdict === "in-doubt" && isPrepared && !isListed) {
    const { clock } = master.context.node.ports;
    const now = Math.round(clock.wallTime());
    await master.apply({ op: "adopt", id, branch, now }).catch(({ code }: ClusterError) => {
      if (code === "TOO_MANY") master.reservedUntil = clock.now() + 2 * RECOVERY_MS;
    });
  }
  if (isPrepared) master.input({ type: "found", id });
  // A sweep would only race with the coordinator.
  const isInHand = branch.resource !== null && master.coordinator.obstacle(id, branch.gid);
  return isInHand ? "wait" : verdict;
}

function verdictOf(master: Master, id: string): Verdict {
  const { store, context: { cluster } } = master;
  // The ledger would presume that a deferred transaction has aborted.
  if (master.recordOf(id)?.state === "active") return "wait";
  return store.ledger.verdict(id, { cluster, epoch: store.epoch });
}

/**
 * Takes a worker's confirmations, and returns the branches that it should finish in its store.
 * Those include the unconfirmed ones that are not prepared: a host can die just after its commit.
 * `keep` lists those of any program whose proof of commit the store must not delete yet.
 */
export async function recoverStore(
  master: Master,
  program: string,
  { store, prepared, open, finished }: StoreReport,
): Promise<Record<Decision | "keep", string[]>> {
  const verdicts = new Map<string, Verdict | undefined>();
  const listed = [...prepared, ...open].filter((gid) => parseGid(gid)?.branch === gid);
  if (listed.length > 0) await master.confirm();
  await Promise.all(listed.map(async (gid) => {
    verdicts.set(gid, await judge(master, { gid, resource: null, store }, prepared.includes(gid)));
  }));
  const confirmed = new Set(finished);
  const unconfirmed = [...master.coordinator.unconfirmedIn(store)];
  for (const { record, gid } of unconfirmed) {
    if (!mayConfirm(program, record, gid)) continue;
    // A branch that is still listed has come back in a failover of the store.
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

/** Includes the confirmed branches: the log has no confirmations, so the next master asks again. */
function unfinishedIn({ store: { ledger } }: Master, store: string): string[] {
  const branches = [...ledger.open].flatMap((id) => ledger.records.get(id)?.branches ?? []);
  return branches.filter((branch) => branch.store === store).slice(0, TX_BATCH).map(({ gid }) =>
    gid
  );
}

/** Another program's store may be a clone with the same name, which has never had the branch. */
function mayConfirm(program: string, { participants }: TxRecord, gid: string): boolean {
  const participant = participants[parseGid(gid)?.participant ?? 0];
  return participant === undefined || programIn(participant.nonce) === program;
}

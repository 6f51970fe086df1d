import type { Clock } from "../core/mod.ts";
import type { TransactWithPuts } from "../queues/replies/mod.ts";
import type { Transactions } from "../transactions/mod.ts";
import { TX_STEP_MS, TX_TIMEOUT_MAX_MS } from "../transactions/protocol/mod.ts";

/** The two-phase path of `Transactions.transactJob`, for a job that also enqueues its reply. */
export function transactingWithPuts(
  clock: Clock,
  transactions: () => Transactions,
): TransactWithPuts {
  return (job, work) => {
    const leftMs = Math.max(0, Math.ceil(job.deadline - clock.now()));
    return transactions().transact(async (tx) => tx.done(job, await work(tx)), {
      timeoutMs: Math.min(leftMs + TX_STEP_MS, TX_TIMEOUT_MAX_MS),
      idempotencyId: `muster.job ${job.id}`,
      traceparent: job.traceparent ?? "",
    });
  };
}

import { checkCallback } from "../../base/core/mod.ts";
import type { CallOptions } from "../../base/rpc/mod.ts";
import type { DistributedTransaction, TransactionAccess } from "../transactions/client/mod.ts";
import { declared, type Definition } from "./definition.ts";
import { overlay } from "./overlay.ts";
import { checkJob, checkResult, markSettled } from "./queues.ts";
import { andThen, type Eventual } from "./schema.ts";
import { checkRequest, parseReply } from "./services.ts";

/** The `transact` of a node or a client. */
export function typedTransact(
  contract: Definition,
  target: TransactionAccess,
): TransactionAccess["transact"] {
  return async (work, options) => {
    checkCallback("work", work);
    const done: object[] = [];
    const committed = await target.transact((tx) => run(contract, tx, done, work), options);
    done.forEach(markSettled);
    return committed;
  };
}

/** Returns, and so commits, only after every asynchronous validator has agreed. */
async function run<Value>(
  contract: Definition,
  tx: DistributedTransaction,
  done: object[],
  work: (tx: DistributedTransaction) => Eventual<Value>,
): Promise<Value> {
  const verdicts: Promise<unknown>[] = [];
  const beforeCommit = (verdict: unknown): void => {
    if (!(verdict instanceof Promise)) return;
    verdict.catch(() => {});
    verdicts.push(verdict);
  };
  const replaced: Pick<DistributedTransaction, "queue" | "done"> = {
    queue(name) {
      declared("queue", contract.queues, name);
      return {
        put(body, options): void {
          beforeCommit(checkJob(contract, name, body));
          tx.queue(name).put(body, options);
        },
      };
    },
    done(job, result): void {
      beforeCommit(checkResult(contract, job.queue, result));
      tx.done(job, result);
      done.push(job);
    },
  };
  const value = await work(overlay(tx, {
    ...replaced,
    untyped: tx,
    async call(service: string, body?: unknown, options?: CallOptions): Promise<unknown> {
      const checked = checkRequest(contract, service, body);
      const reply = andThen(checked, (body) => tx.call(service, body, options));
      // A call that nothing awaits must have started by the end, so that the transaction aborts.
      if (checked instanceof Promise) beforeCommit(checked.catch(() => {}));
      return await parseReply(contract, service, await reply);
    },
  }));
  await Promise.all(verdicts);
  return value;
}

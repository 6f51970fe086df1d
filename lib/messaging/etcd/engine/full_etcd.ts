import type { EtcdCompare, EtcdKeys } from "../../../base/etcd_protocol/mod.ts";
import type { CallerDeadline, Doubt } from "../../../cluster/state/access/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import { isFull, mayBeDone, noAnswer } from "./errors.ts";
import { ROUNDS } from "./limits.ts";
import { rangeOf } from "./operations.ts";
import type { EtcdRequests } from "./requests.ts";

/**
 * Deletes keys from a full etcd without a stamp, and returns their number.
 *
 * @param doubt set as soon as some may have been deleted.
 * @throws {EtcdError} if etcd refuses.
 */
export async function deleteFromFull(
  requests: EtcdRequests,
  ranges: readonly EtcdKeys[],
  caller: CallerDeadline,
  doubt: Doubt,
): Promise<number | CommandError> {
  try {
    return await deleteCounted(requests, ranges, caller, doubt);
  } catch (error) {
    if (!isFull(error)) throw error;
  }
  // Before 3.4.20 and 3.5.7, a full etcd refuses all transactions but accepts plain deletes.
  let deleted = 0;
  for (const range of ranges) deleted += await deleteOnce(requests, range, caller, doubt);
  return deleted;
}

/** Deletes only keys unchanged since they were counted, so a late duplicate spares newer ones. */
async function deleteCounted(
  requests: EtcdRequests,
  ranges: readonly EtcdKeys[],
  caller: CallerDeadline,
  doubt: Doubt,
): Promise<number | CommandError> {
  const count = ranges.map((range) => ({ requestRange: { ...range, countOnly: true } }));
  const success = ranges.map((range) => ({ requestDeleteRange: range }));
  for (let round = 0; round < ROUNDS; round++) {
    const { responses, header } = await requests.ask("txn", { success: count }, caller);
    const compare = ranges.map((range): EtcdCompare => ({
      ...range,
      ...{ result: "LESS", target: "MOD", modRevision: header.revision + 1 },
    }));
    const done = await requests.ask("txn", { compare, success }, caller, doubt);
    if (!done.succeeded) continue;
    const deleted = done.responses.reduce(
      (sum, each) => sum + ("responseDeleteRange" in each ? each.responseDeleteRange.deleted : 0),
      0,
    );
    // An earlier attempt may have deleted them and lost its reply.
    return deleted > 0 || !doubt.isUnknown
      ? deleted
      : responses.reduce((sum, each) => sum + rangeOf(each).count, 0);
  }
  return new CommandError("OVERLOADED", "Too much contention on these keys");
}

/** This delete is unconditional, so it is not retried after a lost reply: the caller is told. */
async function deleteOnce(
  requests: EtcdRequests,
  range: EtcdKeys,
  caller: CallerDeadline,
  doubt: Doubt,
): Promise<number> {
  return await requests.repeat(
    async (timeoutMs) => {
      try {
        const { deleted } = await requests.once("deleteRange", range, caller, timeoutMs);
        // If a later range fails, the command is partly applied.
        doubt.isUnknown = true;
        return deleted;
      } catch (error) {
        throw mayBeDone(error) ? noAnswer(requests.client.endpoints(), error) : error;
      }
    },
    caller,
    doubt,
  );
}

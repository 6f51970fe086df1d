import { CommandError } from "./checks.ts";
import type { Compare, Delete, Put } from "./command.ts";
import type { CommandExecutor } from "./command_executor.ts";
import { holds, parseTransaction, put, remove } from "./transaction.ts";

/** Conditions on keys and changes to them, as part of another table's command. */
export interface KeyChanges {
  /** All must hold. */
  readonly if?: readonly Compare[] | undefined;
  /** Applied at one revision. */
  readonly keys?: readonly (Put | Delete)[] | undefined;
}

/**
 * Checks key changes and stages them. Nothing changes until `executor.commit`, which cannot fail,
 * so a command can check all its parts before it commits any. After an error it must not commit.
 */
export function stageKeys(
  changes: KeyChanges,
  executor: CommandExecutor,
): CommandError | undefined {
  const { if: compares = [], keys = [] } = changes;
  const { batch } = executor;
  const invalid = parseTransaction({ if: compares, then: keys });
  if (invalid !== undefined) return invalid;
  const failed = compares.find((compare) => !holds(compare, batch));
  if (failed !== undefined) {
    const { key } = failed;
    return new CommandError("COMPARE_FAILED", `The condition on "${key}" does not hold`, { key });
  }
  for (const operation of keys) {
    if (operation.type === "delete") remove(operation, batch);
    if (operation.type !== "put") continue;
    const error = executor.checkLease(operation.lease, operation.key);
    if (error !== undefined) return error;
    put(operation, batch);
  }
  return batch.hasPuts ? executor.checkSpace() : undefined;
}

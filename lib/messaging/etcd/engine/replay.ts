import type { EtcdRangeRequest } from "../../../base/etcd_protocol/mod.ts";
import { LIST_ENTRIES } from "../../../base/core/mod.ts";
import { lockKey, type Operation } from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { STAMPED_OPERATIONS } from "./limits.ts";
import type { PlannedCommand } from "./plans.ts";

/**
 * The ranges that determine a command's result. Read at the preceding revision, they let `evaluate`
 * recompute a result whose reply was lost or incomplete.
 */
export function rangesToReplay(names: KeyNames, command: PlannedCommand): EtcdRangeRequest[] {
  const ranges = new Map<string, EtcdRangeRequest>();
  const add = (what: { key?: string; prefix?: string }, limit?: number, keysOnly = false) => {
    const range = what.key === undefined
      ? { ...names.under(what.prefix ?? ""), limit, keysOnly }
      : { key: names.key(what.key), keysOnly };
    // Of two reads of the same range, one may need all keys and the other their values.
    const name = JSON.stringify([what.key, what.prefix, keysOnly]);
    if (limit === undefined || !ranges.has(name)) ranges.set(name, range);
  };
  const addOperation = (operation: Operation) => {
    // A list reads extra keys, since earlier operations may delete some from its page.
    const isList = operation.type === "list";
    // The values that a write replaces are irrelevant, and might not fit a reply.
    const isChange = operation.type === "put" || operation.type === "delete";
    add(operation, isList ? LIST_ENTRIES + STAMPED_OPERATIONS : undefined, isChange);
  };
  switch (command.type) {
    case "put":
    case "delete":
      addOperation(command);
      break;
    case "cas":
      add(command);
      break;
    case "transaction":
      for (const { key } of command.if ?? []) add({ key });
      for (const operation of [...command.then ?? [], ...command.else ?? []]) {
        addOperation(operation);
      }
      break;
    case "lock-release":
      add({ key: lockKey(command.name, command.lease) });
      break;
  }
  return [...ranges.values()];
}

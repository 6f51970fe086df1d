import type { EtcdRangeRequest } from "../protocol/mod.ts";
import { LIST_ENTRIES } from "../../core/mod.ts";
import { lockKey, type Operation } from "../../state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { STAMPED_OPERATIONS } from "./limits.ts";
import type { PlannedCommand } from "./plans.ts";

/**
 * The keys that decide what a command did, to be read as of the revision before it: from them
 * `evaluate` tells its result when the answer of etcd was lost, or did not tell all.
 */
export function rangesBehind(names: KeyNames, command: PlannedCommand): EtcdRangeRequest[] {
  const ranges = new Map<string, EtcdRangeRequest>();
  const add = (what: { key?: string; prefix?: string }, limit?: number, keysOnly = false) => {
    const range = what.key === undefined
      ? { ...names.under(what.prefix ?? ""), limit, keysOnly }
      : { key: names.key(what.key), keysOnly };
    // Of two questions about the same keys, one may get all of them, and the other their values.
    const name = JSON.stringify([what.key, what.prefix, keysOnly]);
    if (limit === undefined || !ranges.has(name)) ranges.set(name, range);
  };
  const addOperation = (operation: Operation) => {
    // What the operations before it delete may have been on the page.
    const isList = operation.type === "list";
    // What a change replaced may be too large for an answer, and does not matter.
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

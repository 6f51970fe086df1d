import type { Need } from "../../../base/core/mod.ts";
import type { Operation } from "./command.ts";
import { lockOf } from "./lock_table.ts";

/**
 * The rights needed to read a key or prefix. The right to a lock also allows reading its holder and
 * waiters, and `see` allows reading Muster's other system keys.
 */
export function needOfReading(name: string, isPrefix = false): Need {
  const reading = { action: "read", name, isPrefix } as const;
  // A request without a key is rejected later, by validation.
  if (typeof name !== "string" || !name.startsWith("$")) return reading;
  const lock = lockOf(name);
  if (lock === undefined) return { ...reading, or: { action: "see" } };
  return lock === "" ? reading : { ...reading, or: { action: "lock", name: lock } };
}

/** The right that one operation of a transaction needs. */
export function needOfOperation(operation: Operation): Need {
  switch (operation.type) {
    case "put":
      return { action: "write", name: operation.key };
    case "delete":
      return operation.key === undefined
        ? { action: "write", name: operation.prefix ?? "", isPrefix: true }
        : { action: "write", name: operation.key };
    case "get":
      return needOfReading(operation.key);
    case "list":
      return needOfReading(operation.prefix, true);
  }
}

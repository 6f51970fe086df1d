import type { EtcdCompare, EtcdKeyValue } from "../protocol/mod.ts";
import { type Compare, holds, type Transaction, versionOf } from "../../state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { putOf } from "./values.ts";

/**
 * The conditions that etcd has no words for: it compares bytes, and `<` and `>` of values are about
 * numbers and texts.
 */
export function orderCompares({ if: compares = [] }: Transaction): Compare[] {
  return compares.filter(({ target, operator }) =>
    target === "value" && (operator === "<" || operator === ">")
  );
}

/** A transaction without such conditions, and what it holds as long as. */
export interface JudgedTransaction {
  /** What is left to do. */
  readonly transaction: Transaction;
  /** The keys that were read are as they were. */
  readonly guards: readonly EtcdCompare[];
  /** Whether a condition did not hold, so that `else` is done whatever the others say. */
  readonly isRefuted: boolean;
}

/**
 * Judges those conditions by keys that were read at one revision. What follows is right as long as
 * these keys do not change.
 */
export function judgeOrder(
  names: KeyNames,
  transaction: Transaction,
  kvs: readonly EtcdKeyValue[],
): JudgedTransaction {
  const ordered = orderCompares(transaction);
  const found = new Map(kvs.map((kv) => {
    const event = putOf(names, kv);
    return [event.key, { ...versionOf(event), event }];
  }));
  const keys = [...new Set(ordered.map(({ key }) => key))];
  const guards = keys.map((key): EtcdCompare => ({
    key: names.key(key),
    result: "EQUAL",
    target: "MOD",
    modRevision: found.get(key)?.event.revision ?? 0,
  }));
  const isRefuted = !ordered.every((compare) => holds(compare, { read: (key) => found.get(key) }));
  const { else: otherwise = [] } = transaction;
  const rest = (transaction.if ?? []).filter((compare) => !ordered.includes(compare));
  return {
    transaction: isRefuted
      ? { type: "transaction", then: otherwise }
      : { ...transaction, if: rest },
    guards,
    isRefuted,
  };
}

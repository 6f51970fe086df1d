import type { EtcdCompare, EtcdKeyValue } from "../../../base/etcd_protocol/mod.ts";
import {
  type Compare,
  holds,
  type Transaction,
  versionOf,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { putOf } from "./values.ts";

/** The conditions that etcd cannot evaluate: `<` and `>` on values, since it compares bytes. */
export function orderCompares({ if: compares = [] }: Transaction): Compare[] {
  return compares.filter(({ target, operator }) =>
    target === "value" && (operator === "<" || operator === ">")
  );
}

/** A transaction with those conditions evaluated and removed. */
export interface JudgedTransaction {
  readonly transaction: Transaction;
  /** Conditions that the evaluated keys are unchanged. */
  readonly guards: readonly EtcdCompare[];
  /** Whether one failed, so that `else` runs regardless of the others. */
  readonly isRefuted: boolean;
}

/** Evaluates those conditions on `kvs`. The result is valid while these keys are unchanged. */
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

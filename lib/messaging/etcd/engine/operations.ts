import type {
  EtcdCompare,
  EtcdRangeResponse,
  EtcdRequestOp,
  EtcdResponseOp,
} from "../../../base/etcd_protocol/mod.ts";
import { invariant, LIST_ENTRIES } from "../../../base/core/mod.ts";
import {
  type Compare,
  type Delete,
  type ListResult,
  type Operation,
  type OperationResult,
  pageOf,
  type Put,
  versionOf,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { encodeValue, keyValueOf, putOf } from "./values.ts";

const RESULTS = { "=": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER" } as const;

/** One operation, translated for etcd. */
export interface OperationPlan {
  readonly requests: readonly EtcdRequestOp[];
  /** Builds the result from one response per request; `undefined` if they are insufficient. */
  read(answers: readonly EtcdResponseOp[]): OperationResult | undefined;
}

/**
 * Translates an operation. If `tells` is set, a put is followed by a read of its new version. Each
 * read counts as an operation, so a large transaction has no room for them.
 */
export function planOperation(
  names: KeyNames,
  operation: Operation,
  tells: boolean,
): OperationPlan {
  switch (operation.type) {
    case "put":
      return planPut(names, operation, tells);
    case "delete":
      return planDelete(names, operation);
    case "get":
      return {
        requests: [{ requestRange: { key: names.key(operation.key) } }],
        read: ([answer]) => {
          const [kv] = rangeOf(answer).kvs;
          return { type: "get", entry: kv === undefined ? null : keyValueOf(names, kv) };
        },
      };
    case "list": {
      const limit = Math.min(operation.limit ?? LIST_ENTRIES, LIST_ENTRIES);
      return {
        requests: [{ requestRange: { ...names.under(operation.prefix), limit } }],
        read: ([answer]) => listOf(names, rangeOf(answer), limit),
      };
    }
  }
}

function planPut(
  names: KeyNames,
  { key: name, value, lease = 0 }: Pick<Put, "key" | "value" | "lease">,
  tells: boolean,
): OperationPlan {
  const key = names.text(name);
  const put = { requestPut: { key, value: encodeValue(value), lease } };
  if (!tells) return { requests: [put], read: () => undefined };
  return {
    requests: [put, { requestRange: { key, keysOnly: true } }],
    read: ([, answer]) => {
      const [kv] = rangeOf(answer).kvs;
      invariant(kv !== undefined, "a read sees the put before it");
      return { type: "put", createRevision: kv.createRevision, version: kv.version };
    },
  };
}

function planDelete(names: KeyNames, { key, prefix = "" }: Delete): OperationPlan {
  const ranges = key === undefined ? names.writableUnder(prefix) : [{ key: names.key(key) }];
  return {
    requests: ranges.map((range) => ({ requestDeleteRange: range })),
    read: (answers) => {
      let deleted = 0;
      for (const answer of answers) {
        if ("responseDeleteRange" in answer) deleted += answer.responseDeleteRange.deleted;
      }
      return { type: "delete", deleted };
    },
  };
}

/** A page of keys, of at most `LIST_BYTES`. */
export function listOf(names: KeyNames, range: EtcdRangeResponse, limit: number): ListResult {
  const versions = range.kvs.map((kv) => {
    const event = putOf(names, kv);
    return { ...versionOf(event), event };
  });
  const { page } = pageOf(versions, limit);
  return range.more ? { ...page, more: true } : page;
}

/** Translates a condition; `undefined` for `<` and `>` on values, which etcd cannot evaluate. */
export function compareOf(names: KeyNames, compare: Compare): EtcdCompare | undefined {
  const { target, operator, operand } = compare;
  const about = { key: names.key(compare.key), result: RESULTS[operator] };
  const number = Number(operand);
  switch (target) {
    case "version":
      return { ...about, target: "VERSION", version: number };
    case "createRevision":
      return { ...about, target: "CREATE", createRevision: number };
    case "modRevision":
      return { ...about, target: "MOD", modRevision: number };
    case "lease":
      return { ...about, target: "LEASE", lease: number };
    case "value":
      return operator === "<" || operator === ">"
        ? undefined
        : { ...about, target: "VALUE", value: encodeValue(operand) };
  }
}

/** The keys that an operation read. */
export function rangeOf(answer: EtcdResponseOp | undefined): EtcdRangeResponse {
  invariant(answer !== undefined && "responseRange" in answer, "a read is answered by keys");
  return answer.responseRange;
}

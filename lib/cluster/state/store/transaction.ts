import {
  EncodedJson,
  isInteger,
  isJsonObject,
  type Json,
  type JsonObject,
  LIST_ENTRIES,
} from "../../../base/core/mod.ts";
import { TRANSACTION_BYTES, TRANSACTION_OPERATIONS } from "./limits.ts";
import { bad, checkDelete, checkKey, checkPut, CommandError, measureValue } from "./checks.ts";
import type { Batch } from "./batch.ts";
import type { Compare, Delete, Operation, Put, Transaction } from "./command.ts";
import type { OperationResult, PutResult, TransactionResult } from "./command_result.ts";
import { entryOf, type PutEvent } from "./key_value.ts";
import { jsonEquals } from "./json_value.ts";
import { compareKeys } from "./ordered_keys.ts";
import { pageOf } from "./key_space.ts";

const NUMBER_TARGETS: ReadonlySet<unknown> = new Set([
  "version",
  "createRevision",
  "modRevision",
  "lease",
]);
const OPERATORS: ReadonlySet<unknown> = new Set(["=", "!=", "<", ">"]);

/** Validates a transaction's conditions and both branches, whichever will run, as etcd does. */
export function parseTransaction(data: JsonObject): CommandError | undefined {
  for (const name of ["if", "then", "else"]) {
    const items = data[name] ?? [];
    if (!Array.isArray(items)) return bad(`"${name}" of a transaction must be an array`);
    if (items.length > TRANSACTION_OPERATIONS) {
      return new CommandError(
        "TOO_LARGE",
        `"${name}" has over ${TRANSACTION_OPERATIONS} operations`,
        {
          limit: TRANSACTION_OPERATIONS,
        },
      );
    }
    const failure = name === "if" ? firstFailure(items, checkCompare) : checkBranch(items);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

function firstFailure(
  items: readonly unknown[],
  check: (item: JsonObject) => CommandError | undefined,
): CommandError | undefined {
  for (const item of items) {
    const failure = isJsonObject(item)
      ? check(item)
      : bad("An operation or compare must be an object");
    if (failure !== undefined) return failure;
  }
  return undefined;
}

function checkCompare(compare: JsonObject): CommandError | undefined {
  const { key, target, operator, operand } = compare;
  const failure = checkKey(key);
  if (failure !== undefined) return failure;
  if (!OPERATORS.has(operator)) return bad("A compare's operator must be =, !=, < or >");
  if (target === "value") {
    const bytes = measureValue(operand);
    return bytes instanceof CommandError ? bytes : undefined;
  }
  if (!NUMBER_TARGETS.has(target)) return bad("A compare's target is unknown");
  return isInteger(operand) ? undefined : bad(`A compare with ${target} needs an integer`);
}

function checkBranch(operations: readonly unknown[]): CommandError | undefined {
  return firstFailure(operations, checkOperation) ??
    checkSize(operations as JsonObject[]) ??
    checkOverlap(operations as JsonObject[]);
}

function checkOperation(operation: JsonObject): CommandError | undefined {
  switch (operation["type"]) {
    case "put":
      return checkPut(operation);
    case "delete":
      return checkDelete(operation);
    case "get":
      return checkKey(operation["key"]);
    case "list": {
      const { limit } = operation;
      return checkKey(operation["prefix"], true) ??
        (limit === undefined || isInteger(limit, 1)
          ? undefined
          : bad("A limit must be at least 1"));
    }
    default:
      return bad("An operation must be put, delete, get or list");
  }
}

function checkSize(operations: readonly JsonObject[]): CommandError | undefined {
  let sum = 0;
  for (const operation of operations) {
    if (operation["type"] !== "put") continue;
    const bytes = measureValue(operation["value"]);
    if (bytes instanceof CommandError) return bytes;
    sum += bytes;
  }
  if (sum <= TRANSACTION_BYTES) return undefined;
  return new CommandError("TOO_LARGE", `A transaction that writes ${sum} bytes is over the limit`, {
    limit: TRANSACTION_BYTES,
  });
}

/** No key is put twice, or put and deleted: at one revision a key has one version. */
function checkOverlap(operations: readonly JsonObject[]): CommandError | undefined {
  const put = new Set<string>();
  for (const { type, key } of operations) {
    if (type !== "put") continue;
    if (put.has(key as string)) return duplicate(key as string);
    put.add(key as string);
  }
  for (const { type, key, prefix } of operations) {
    if (type !== "delete") continue;
    const overlapping = typeof key === "string"
      ? put.has(key) ? key : undefined
      : [...put].find((candidate) => candidate.startsWith(prefix as string));
    if (overlapping !== undefined) return duplicate(overlapping);
  }
  return undefined;
}

function duplicate(key: string): CommandError {
  return new CommandError("DUPLICATE_KEY", `The transaction changes "${key}" more than once`, {
    key,
  });
}

/** Evaluates the conditions and stages one branch. Also returns the size of what it read. */
export function execute(
  transaction: Transaction,
  batch: Batch,
): { result: TransactionResult; readBytes: number } | CommandError {
  const succeeded = (transaction.if ?? []).every((compare) => holds(compare, batch));
  const operations = (succeeded ? transaction.then : transaction.else) ?? [];
  const results: OperationResult[] = [];
  let bytes = 0;
  for (const operation of operations) {
    const done = perform(operation, batch);
    bytes += done.bytes;
    if (bytes > TRANSACTION_BYTES) {
      return new CommandError(
        "TOO_LARGE",
        `The transaction reads over ${TRANSACTION_BYTES} bytes: read with get and list instead`,
        { limit: TRANSACTION_BYTES },
      );
    }
    results.push(done.result);
  }
  return { result: { type: "transaction", succeeded, results }, readBytes: bytes };
}

/** Puts a key, in the batch. */
export function put(operation: Pick<Put, "key" | "value" | "lease">, batch: Batch): PutResult {
  const { createRevision, version } = batch.put(operation.key, operation.value, operation.lease);
  return { type: "put", createRevision, version };
}

/** Stages the deletion of a key or prefix, and returns the number of keys. */
export function remove(operation: Delete, batch: Batch): number {
  const { key, prefix = "" } = operation;
  return key === undefined ? batch.deleteAll(prefix) : Number(batch.delete(key));
}

function perform(operation: Operation, batch: Batch): { result: OperationResult; bytes: number } {
  switch (operation.type) {
    case "put":
      return { result: put(operation, batch), bytes: 0 };
    case "delete":
      return { result: { type: "delete", deleted: remove(operation, batch) }, bytes: 0 };
    case "get": {
      const found = batch.read(operation.key);
      const entry = found === undefined ? null : entryOf(found.event);
      return { result: { type: "get", entry }, bytes: found?.bytes ?? 0 };
    }
    case "list": {
      const { page, bytes } = pageOf(batch.scan(operation.prefix), operation.limit ?? LIST_ENTRIES);
      return { result: page, bytes };
    }
  }
}

/** Whether a condition holds. */
export function holds(compare: Compare, batch: Pick<Batch, "read">): boolean {
  const event = batch.read(compare.key)?.event;
  if (compare.target === "value") {
    return event !== undefined && valueHolds(event.value, compare.operator, compare.operand);
  }
  return orderHolds(numberOf(event, compare.target) - Number(compare.operand), compare.operator);
}

function numberOf(
  event: PutEvent | undefined,
  target: Exclude<Compare["target"], "value">,
): number {
  if (event === undefined) return 0;
  switch (target) {
    case "version":
      return event.version;
    case "createRevision":
      return event.createRevision;
    case "modRevision":
      return event.revision;
    case "lease":
      return event.lease ?? 0;
  }
}

function valueHolds(value: Json, operator: Compare["operator"], operand: Json): boolean {
  if (operator === "=") return jsonEquals(value, operand);
  if (operator === "!=") return !jsonEquals(value, operand);
  if (typeof value === "number" && typeof operand === "number") {
    return orderHolds(value - operand, operator);
  }
  const left = stringIn(value);
  const right = stringIn(operand);
  if (left === undefined || right === undefined) return false;
  return orderHolds(compareKeys(left, right), operator);
}

function stringIn(value: Json | EncodedJson): string | undefined {
  if (typeof value === "string") return value;
  return value instanceof EncodedJson && value.text.startsWith('"') ? value.parse() : undefined;
}

function orderHolds(difference: number, operator: Compare["operator"]): boolean {
  switch (operator) {
    case "=":
      return difference === 0;
    case "!=":
      return difference !== 0;
    case "<":
      return difference < 0;
    case ">":
      return difference > 0;
  }
}

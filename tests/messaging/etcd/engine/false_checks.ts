import {
  ETCD_CODES,
  EtcdError,
  type EtcdKeys,
  type EtcdRequestOp,
  type EtcdTxnRequest,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { isWithin, sentBytes, textOf } from "./key_text.ts";

/** Operations of a transaction, as etcd allows them by default. */
const OPERATIONS = 128;
/** Bytes of a request, as etcd allows them by default, and what its gRPC takes beyond. */
const [REQUEST_BYTES, MESSAGE_BYTES] = [1_572_864, 2_097_152];

/** Bytes of an answer that a client reads. */
const ANSWER_BYTES = 4_194_304;

/** etcd's own words, with their codes. */
const REFUSALS = {
  noKey: [ETCD_CODES.INVALID_ARGUMENT, "key is not provided"],
  keyNotFound: [ETCD_CODES.INVALID_ARGUMENT, "key not found"],
  valueProvided: [ETCD_CODES.INVALID_ARGUMENT, "value is provided"],
  tooManyOperations: [ETCD_CODES.INVALID_ARGUMENT, "too many operations in txn request"],
  duplicateKey: [ETCD_CODES.INVALID_ARGUMENT, "duplicate key given in txn request"],
  tooLarge: [ETCD_CODES.INVALID_ARGUMENT, "request is too large"],
  compacted: [ETCD_CODES.OUT_OF_RANGE, "mvcc: required revision has been compacted"],
  future: [ETCD_CODES.OUT_OF_RANGE, "mvcc: required revision is a future revision"],
  leaseNotFound: [ETCD_CODES.NOT_FOUND, "requested lease not found"],
  leaseExists: [ETCD_CODES.FAILED_PRECONDITION, "lease already exists"],
  ttlTooLarge: [ETCD_CODES.OUT_OF_RANGE, "too large lease TTL"],
  noAuthentication: [ETCD_CODES.FAILED_PRECONDITION, "authentication is not enabled"],
} as const;

/** The error by which etcd refuses, word for word. */
export function refusal(reason: keyof typeof REFUSALS): EtcdError {
  const [code, text] = REFUSALS[reason];
  return new EtcdError(code, `etcdserver: ${text}`);
}

/** Refuses a request that is too large, however it is made up. */
export function checkBytes(request: unknown): void {
  const bytes = bytesIn(request);
  if (bytes > MESSAGE_BYTES) {
    const text = `grpc: received message larger than max (${bytes} vs. ${MESSAGE_BYTES})`;
    throw new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, text);
  }
  if (bytes > REQUEST_BYTES) throw refusal("tooLarge");
}

/** The error of an answer that is too large for a client, if it is. */
export function largeAnswer(answer: unknown): EtcdError | undefined {
  const answerBytes = bytesIn(answer);
  if (answerBytes <= ANSWER_BYTES) return undefined;
  const text = `the answer has ${answerBytes} bytes, more than ${ANSWER_BYTES}`;
  return new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, text, { answerBytes });
}

function bytesIn(value: unknown): number {
  if (typeof value === "string") return sentBytes(value).length;
  if (value instanceof Uint8Array) return value.length;
  if (typeof value !== "object" || value === null) return 0;
  return Object.values(value).reduce((sum, each) => sum + bytesIn(each), 0);
}

/** Refuses a transaction that makes no sense, whatever is in the store. */
export function checkTransaction(request: EtcdTxnRequest): void {
  checkOperations(request, OPERATIONS);
  checkOverlaps(request.success ?? []);
  checkOverlaps(request.failure ?? []);
}

/** What a transaction within may have is what the outer one's longest list leaves. */
function checkOperations(request: EtcdTxnRequest, limit: number): void {
  const { compare = [], success = [], failure = [] } = request;
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > limit) throw refusal("tooManyOperations");
  compare.forEach(checkKey);
  for (const operation of [...success, ...failure]) checkOperation(operation, limit - longest);
}

function checkOperation(operation: EtcdRequestOp, limit: number): void {
  if ("requestTxn" in operation) return checkOperations(operation.requestTxn, limit);
  if ("requestRange" in operation) return checkKey(operation.requestRange);
  if ("requestDeleteRange" in operation) return checkKey(operation.requestDeleteRange);
  const { key, value, ignoreValue } = operation.requestPut;
  checkKey({ key });
  if (ignoreValue && (value?.length ?? 0) > 0) throw refusal("valueProvided");
}

function checkKey({ key }: EtcdKeys): void {
  if (key.length === 0) throw refusal("noKey");
}

/** What a list of operations writes, with those within. */
interface Writes {
  readonly puts: ReadonlySet<string>;
  readonly deletions: readonly EtcdKeys[];
}

/** No key may be put twice, or put and deleted; but both branches of an inner one may put it. */
function checkOverlaps(operations: readonly EtcdRequestOp[]): Writes {
  const puts = new Set<string>();
  const deletions = operations.flatMap((each) =>
    "requestDeleteRange" in each ? [each.requestDeleteRange as EtcdKeys] : []
  );
  const put = (key: string, isKnown = false) => {
    if ((puts.has(key) && !isKnown) || deletions.some((each) => isWithin(each, key))) {
      throw refusal("duplicateKey");
    }
    puts.add(key);
  };
  for (const operation of operations) {
    if (!("requestTxn" in operation)) continue;
    const success = checkOverlaps(operation.requestTxn.success ?? []);
    const failure = checkOverlaps(operation.requestTxn.failure ?? []);
    for (const key of success.puts) put(key);
    for (const key of failure.puts) put(key, success.puts.has(key));
    deletions.push(...success.deletions, ...failure.deletions);
  }
  for (const operation of operations) {
    if ("requestPut" in operation) put(textOf(operation.requestPut.key));
  }
  return { puts, deletions };
}

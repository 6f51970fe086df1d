import type {
  EtcdCompare,
  EtcdKeyValue,
  EtcdRequestOp,
  EtcdTxnRequest,
  EtcdTxnResponse,
} from "../protocol/mod.ts";
import { invariant } from "../../core/mod.ts";
import type { RequestId } from "../../state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import type { PlanAnswer } from "./plans.ts";

const DECODER = new TextDecoder();

/** Which command of which session. */
export type StampId = Pick<RequestId, "session" | "sequence">;

/** What is known of a command that was sent, perhaps more than once. */
export type StampVerdict =
  /** It was done now. */
  | { kind: "done"; answer: PlanAnswer }
  /** It was done before, at that revision: this was another sending of the same. */
  | { kind: "before"; revision: number }
  /** A later command has its slot: the sending came late, and nothing was done. */
  | { kind: "late" }
  /** What it was reckoned from has changed: nothing was done, and it may be reckoned anew. */
  | { kind: "changed" };

/**
 * Makes a transaction one that is done once, however often it is sent.
 *
 *     if   value(s/SESSION/SLOT) > SEQUENCE - 1       this slot has done it, or a later one
 *     else [ the transaction ] [ put s/SESSION/SLOT = SEQUENCE, with the lease SESSION ]
 *
 * What the slot has is read behind that when it matters, which is seldom: etcd looks at all that a
 * transaction might do, and each command would wait for that.
 *
 * An absent key has no value that compares, so a slot need not be there before. If the session is
 * over, so is its lease, and etcd refuses all of it.
 *
 * @param guards what must be as it was read; `changed` when it is not.
 */
export function stamp(
  names: KeyNames,
  id: StampId,
  txn: EtcdTxnRequest,
  guards: readonly EtcdCompare[] = [],
): EtcdTxnRequest {
  const key = names.slot(id.session, id.sequence);
  const put = { requestPut: { key, value: textOf(id.sequence), lease: id.session } };
  const body: EtcdRequestOp[] = isPlain(txn)
    ? [...txn.success ?? [], put]
    : [{ requestTxn: txn }, put];
  return {
    compare: [{ key, result: "GREATER", target: "VALUE", value: textOf(id.sequence - 1) }],
    failure: guards.length === 0 ? body : [{ requestTxn: { compare: guards, success: body } }],
  };
}

/**
 * Reads the answer to what `stamp` made of the same.
 *
 * @returns nothing when nothing was done now, since the slot has that command or a later one: see
 * `readSlot`.
 */
export function readStamped(
  txn: EtcdTxnRequest,
  answer: EtcdTxnResponse,
  isGuarded = false,
): StampVerdict | undefined {
  if (answer.succeeded) return undefined;
  const { revision } = answer.header;
  const body = isGuarded ? nestedIn(answer) : answer;
  if (isGuarded && !body.succeeded) return { kind: "changed" };
  const done = isPlain(txn)
    ? { succeeded: true, responses: body.responses.slice(0, -1) }
    : nestedIn(body);
  const { succeeded, responses } = done;
  return { kind: "done", answer: { succeeded, responses, revision } };
}

/** Whether the command of that number is the one that a slot tells of; if so, when it was done. */
export function readSlot(
  sequence: number,
  { value, modRevision }: EtcdKeyValue,
): StampVerdict | undefined {
  const isIt = DECODER.decode(value) === textOf(sequence);
  return isIt ? { kind: "before", revision: modRevision } : undefined;
}

/**
 * A transaction without conditions is not a transaction of its own, but part of the stamped one.
 */
function isPlain({ compare = [] }: EtcdTxnRequest): boolean {
  return compare.length === 0;
}

function nestedIn({ responses: [first] }: Pick<EtcdTxnResponse, "responses">): EtcdTxnResponse {
  invariant(first !== undefined && "responseTxn" in first, "a nested transaction has its answer");
  return first.responseTxn;
}

/** A sequence whose bytes compare as the number does. */
function textOf(sequence: number): string {
  return sequence.toString(16).padStart(16, "0");
}

import type {
  EtcdCompare,
  EtcdKeyValue,
  EtcdRequestOp,
  EtcdTxnRequest,
  EtcdTxnResponse,
} from "../../../base/etcd_protocol/mod.ts";
import { invariant } from "../../../base/core/mod.ts";
import type { RequestId } from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import type { PlanAnswer } from "./plans.ts";

const DECODER = new TextDecoder();

/** A command's session and sequence. */
export type StampId = Pick<RequestId, "session" | "sequence">;

/** What happened to one attempt of a command. */
export type StampVerdict =
  /** This attempt applied it. */
  | { kind: "done"; answer: PlanAnswer }
  /** An earlier attempt applied it, at that revision. */
  | { kind: "before"; revision: number }
  /** A later command holds its slot, so this attempt did nothing. */
  | { kind: "late" }
  /** A guard failed: nothing was applied, and the command can be recomputed. */
  | { kind: "changed" };

/**
 * Wraps a transaction so that it is applied once, however often it is sent.
 *
 *     if   value(s/SESSION/SLOT) > SEQUENCE - 1       a duplicate, or overtaken by a later command
 *     else [ the transaction ] [ put s/SESSION/SLOT = SEQUENCE, with the lease SESSION ]
 *
 * The slot is read in a separate request, in the rare case that it matters: etcd inspects both
 * branches of a transaction, so including the read would slow down every command.
 *
 * A value comparison on a missing key is false, so the slot need not exist. If the session has
 * ended, its lease is gone and etcd refuses the whole transaction.
 *
 * @param guards conditions that earlier reads are still valid; otherwise the verdict is `changed`.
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
 * Interprets the reply to a stamped transaction. Returns `undefined` if the slot already held this
 * command or a later one: see `readSlot`.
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

/** Returns the `before` verdict if the slot holds this sequence. */
export function readSlot(
  sequence: number,
  { value, modRevision }: EtcdKeyValue,
): StampVerdict | undefined {
  const isIt = DECODER.decode(value) === textOf(sequence);
  return isIt ? { kind: "before", revision: modRevision } : undefined;
}

/** A transaction without conditions is inlined into the stamped one, rather than nested. */
function isPlain({ compare = [] }: EtcdTxnRequest): boolean {
  return compare.length === 0;
}

function nestedIn({ responses: [first] }: Pick<EtcdTxnResponse, "responses">): EtcdTxnResponse {
  invariant(first !== undefined && "responseTxn" in first, "a nested transaction has its answer");
  return first.responseTxn;
}

/** Encodes a sequence so that byte order is numeric order. */
function textOf(sequence: number): string {
  return sequence.toString(16).padStart(16, "0");
}

import { ClusterError, type Json, type Millis } from "../core/mod.ts";
import type { CallFate } from "./call_context.ts";
import type { ServedCall } from "./served_call.ts";

/** Characters of a call's `tx`: an id, a secret, and the participants that it came through. */
export const TX_CHARACTERS = 256;

/** The service by which a worker asks its node for `TransactionHost.join`. */
export const JOIN_SERVICE = "muster.join-tx";
/** The service by which a worker asks its node for `TransactionHost.recoverStore`. */
export const RECOVER_SERVICE = "muster.recover-tx";

/** One worker, offering client or in-process handler, as its node reaches it. */
export interface ParticipantChannel {
  /** Sends a call to exactly this participant, even if it is busy or draining. */
  call(body: Json, context: ServedCall, fate: CallFate): Promise<Json>;
}

/** One of a participant's concurrency slots, reserved for a transaction. */
export interface ParticipantSlot extends ParticipantChannel {
  /** The number of calls that the participant can run at once. */
  readonly concurrency: number;
  /** Whether the participant has the capability `one-phase`. */
  readonly hasOnePhase: boolean;
  /** Frees the slot. Call it once. */
  release(): void;
}

/** The participants that serve a service on this node. */
export interface ParticipantPool {
  /** The services that every one of them serves. */
  readonly services: readonly string[];
  /** Whether they run on this machine, so that one can finish what another has prepared. */
  readonly isLocal: boolean;
  /** Set for a program's workers. Other programs may serve the same services from other data. */
  readonly program?: string;
  /** Waits for a slot as `context` would, and keeps it until `until` at the latest. */
  reserve(context: ServedCall, until: Millis): Promise<ParticipantSlot>;
  /** Delays its replacement until that call reserves a slot, or the returned function is called. */
  expect?(context: ServedCall): () => void;
}

/** The part of a node that runs calls inside their transactions. */
export interface TransactionHost {
  /** Serves a call that has a `tx`. */
  serve(body: Json, context: ServedCall, fate: CallFate): Promise<Json>;
  /** A participant has started, and lists the branches that it still holds prepared. */
  recover(channel: ParticipantChannel, services: readonly string[], prepared: unknown): void;
  /** Makes a worker a participant of the transaction that it has begun. */
  join(tx: string, program: string, worker: ParticipantChannel): Promise<Json>;
  /** Tells a worker which branches to finish in a store that its program's workers share. */
  recoverStore(program: string, report: Json): Promise<Json>;
}

/** The error for a call in a transaction to a service that cannot take part. */
export function notTransactional(service: string): ClusterError {
  return new ClusterError(
    "NOT_SUPPORTED",
    `"${service}" is not transactional: serve it with { transactional: true }, or call it ` +
      "outside the transaction with { tx: null }",
    { details: { capability: "transactions" } },
  );
}

/** The error for a stream in a transaction to anything but a current XATMI server. */
export function streamInTransaction(name: string): ClusterError {
  return new ClusterError(
    "NOT_SUPPORTED",
    `A stream cannot be in a transaction, as "${name}" is no XATMI server that supports ` +
      "this: pass { tx: null }",
    { details: { capability: "transactions-0.5" } },
  );
}

/** What stands for a service in the branch of a worker's own transaction. No service has spaces. */
export function initiatorName(program: string): string {
  return `${program} (initiator)`;
}

import {
  ETCD_CODES,
  type EtcdCompare,
  type EtcdKeyValue,
  type EtcdRangeRequest,
  type EtcdTxnRequest,
} from "../../../base/etcd_protocol/mod.ts";
import { type Clock, ClusterError } from "../../../base/core/mod.ts";
import type { CallerDeadline, Doubt } from "../../../cluster/state/access/mod.ts";
import { CommandError, leaseNotFound } from "../../../cluster/state/store/mod.ts";
import { answerBytesOf, isOf, refusalOf } from "./errors.ts";
import { BatchedRequests } from "./batched_requests.ts";
import type { KeyNames } from "./key_names.ts";
import type { EtcdLeases } from "./leases.ts";
import { ETCD_OPERATIONS } from "./limits.ts";
import { rangeOf } from "./operations.ts";
import { operationsOf, tooMany } from "./plans.ts";
import type { EtcdRequests } from "./requests.ts";
import { readSlot, readStamped, stamp, type StampId, type StampVerdict } from "./stamps.ts";

/** The context of a command in flight. */
export interface Sending {
  readonly id: StampId;
  readonly caller: CallerDeadline;
  readonly doubt: Doubt;
  /** The leases that it uses, for finding out which one is missing. */
  leases?(): Iterable<number>;
}

/** Keys that were read at one revision. */
export interface KeysRead {
  /** The keys that exist, without duplicates. */
  readonly kvs: readonly EtcdKeyValue[];
  readonly revision: number;
}

/** Sends stamped transactions, and reads the keys that they are computed from. */
export class StampedRequests {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #leases: EtcdLeases;
  readonly #batched: BatchedRequests;

  constructor(names: KeyNames, requests: EtcdRequests, leases: EtcdLeases, clock: Clock) {
    this.#names = names;
    this.#requests = requests;
    this.#leases = leases;
    this.#batched = new BatchedRequests(requests, clock);
  }

  /**
   * Executes a transaction exactly once, if its `guards` hold.
   *
   * @param key its only key, if it has just one, which allows batching.
   * @returns an error if etcd refused it, in which case nothing was applied.
   */
  async send(
    sending: Sending,
    txn: EtcdTxnRequest,
    guards: readonly EtcdCompare[] = [],
    key?: string,
  ): Promise<StampVerdict | CommandError> {
    const { id, caller, doubt } = sending;
    const request = stamp(this.#names, id, txn, guards);
    // A single-key transaction is always short enough.
    if (key === undefined && operationsOf(request) > ETCD_OPERATIONS) return tooMany();
    this.#leases.used(id.session, caller);
    try {
      const answer = key === undefined
        ? await this.#requests.ask("txn", request, caller, doubt)
        : await this.#batched.ask({ key, id, txn: request }, caller, doubt);
      const verdict = readStamped(txn, answer, guards.length > 0) ??
        await this.#doneBefore(sending);
      // The command was applied, whatever fails from here on.
      if (!(verdict instanceof CommandError) && verdict.kind === "done") doubt.isUnknown = true;
      return verdict;
    } catch (error) {
      if (answerBytesOf(error) !== undefined) throw doneAndTooLarge(error);
      if (isOf(error, ETCD_CODES.NOT_FOUND)) return await this.#missingLease(sending);
      // This attempt was refused, but an earlier one may have been applied.
      if (doubt.isUnknown) throw error;
      const refusal = refusalOf(error, this.#names.prefix);
      if (refusal.error.code !== "NO_SPACE") return refusal;
      // The write that fills etcd is applied, although it is reported as refused.
      doubt.isUnknown = true;
      const slot = await this.#slotOf(sending);
      const before = slot && readSlot(id.sequence, slot);
      doubt.isUnknown = before !== undefined;
      return before ?? refusal;
    }
  }

  /** Reads the slot to distinguish a duplicate from a command that arrived too late. */
  async #doneBefore(sending: Sending): Promise<StampVerdict | CommandError> {
    const { id, doubt } = sending;
    const { isUnknown } = doubt;
    // Until the slot is read, the command may have been applied.
    doubt.isUnknown = true;
    const slot = await this.#slotOf(sending);
    // The slot is deleted with its session.
    if (slot === undefined) return sessionExpired(id.session);
    const before = readSlot(id.sequence, slot);
    if (before !== undefined) return before;
    doubt.isUnknown = isUnknown;
    return { kind: "late" };
  }

  async #slotOf({ id, caller }: Sending): Promise<EtcdKeyValue | undefined> {
    const key = this.#names.slot(id.session, id.sequence);
    return (await this.#requests.ask("range", { key }, caller)).kvs[0];
  }

  /** Reads ranges at one revision, by default the latest. Throws an `EtcdError` if unreadable. */
  async read(
    ranges: readonly EtcdRangeRequest[],
    caller: CallerDeadline,
    revision?: number,
  ): Promise<KeysRead> {
    const found = new Map<string, EtcdKeyValue>();
    let at = revision;
    for (let first = 0; first < ranges.length; first += ETCD_OPERATIONS) {
      const success = ranges.slice(first, first + ETCD_OPERATIONS)
        .map((range) => ({ requestRange: { ...range, revision: at } }));
      const answer = await this.#requests.ask("txn", { success }, caller);
      at ??= answer.header.revision;
      for (const each of answer.responses) {
        for (const kv of rangeOf(each).kvs) {
          const name = this.#names.nameOf(kv.key);
          // Prefer a full read of a key to a keys-only one.
          if (kv.value.length > 0 || kv.lease !== 0 || !found.has(name)) found.set(name, kv);
        }
      }
    }
    return { kvs: [...found.values()], revision: at ?? this.#requests.revision };
  }

  /** Finds which of a transaction's leases is missing, since etcd does not say. */
  async #missingLease({ id, caller, leases }: Sending): Promise<CommandError> {
    for (const lease of leases?.() ?? []) {
      const isOver = !await this.#leases.isAlive(lease, caller);
      if (isOver && await this.#leases.isAlive(id.session, caller)) return leaseNotFound(lease);
    }
    return sessionExpired(id.session);
  }
}

/** The error for an applied command whose result is too large to return. */
export function doneAndTooLarge(cause: unknown): ClusterError {
  const text = "The command was applied, but its result is too large to return";
  return new ClusterError("TOO_LARGE", text, { cause, details: { outcome: "done" } });
}

/** The error for a command whose session does not exist. */
export function sessionExpired(session: number): CommandError {
  const text = `Session ${session} expired, was closed, or never existed`;
  return new CommandError("SESSION_EXPIRED", text, { session });
}

import {
  ETCD_CODES,
  type EtcdCompare,
  type EtcdKeyValue,
  type EtcdRangeRequest,
  type EtcdTxnRequest,
} from "../protocol/mod.ts";
import { type Clock, ClusterError } from "../../core/mod.ts";
import type { CallerDeadline, Doubt } from "../../state/access/mod.ts";
import { CommandError, leaseNotFound } from "../../state/store/mod.ts";
import { answerBytesOf, isOf, refusalOf } from "./errors.ts";
import { GatheredRequests } from "./gathered_requests.ts";
import type { KeyNames } from "./key_names.ts";
import type { EtcdLeases } from "./leases.ts";
import { ETCD_OPERATIONS } from "./limits.ts";
import { rangeOf } from "./operations.ts";
import { operationsOf, tooMany } from "./plans.ts";
import type { EtcdRequests } from "./requests.ts";
import { readSlot, readStamped, stamp, type StampId, type StampVerdict } from "./stamps.ts";

/** One command, as it is sent: who asks, and by which number it is known. */
export interface Sending {
  /** The session, and the number in it. */
  readonly id: StampId;
  /** Who waits for the answer. */
  readonly caller: CallerDeadline;
  /** Set when a try may have done it, and its answer was lost. */
  readonly doubt: Doubt;
  /** Tells the leases that it puts keys with, when one of them is missing. */
  leases?(): Iterable<number>;
}

/** Keys that were read at one revision. */
export interface KeysRead {
  /** Each that there is, once. */
  readonly kvs: readonly EtcdKeyValue[];
  /** As of which revision. */
  readonly revision: number;
}

/** Sends transactions that are done once, and reads what they are reckoned from. */
export class StampedRequests {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #leases: EtcdLeases;
  readonly #gathered: GatheredRequests;

  /** Sends nothing yet. */
  constructor(names: KeyNames, requests: EtcdRequests, leases: EtcdLeases, clock: Clock) {
    this.#names = names;
    this.#requests = requests;
    this.#leases = leases;
    this.#gathered = new GatheredRequests(requests, clock);
  }

  /**
   * Executes a transaction once, unless what it is based on has changed.
   *
   * @param key the one that it is about, if it is about no other: then it may go with others.
   * @returns an error when etcd refused it: nothing was done.
   */
  async send(
    sending: Sending,
    txn: EtcdTxnRequest,
    guards: readonly EtcdCompare[] = [],
    key?: string,
  ): Promise<StampVerdict | CommandError> {
    const { id, caller, doubt } = sending;
    const request = stamp(this.#names, id, txn, guards);
    // What is about a single key has few.
    if (key === undefined && operationsOf(request) > ETCD_OPERATIONS) return tooMany();
    this.#leases.used(id.session, caller);
    try {
      const answer = key === undefined
        ? await this.#requests.ask("txn", request, caller, doubt)
        : await this.#gathered.ask({ key, id, txn: request }, caller, doubt);
      const verdict = readStamped(txn, answer, guards.length > 0) ??
        await this.#doneBefore(sending);
      // Whatever fails from here on, the command was done.
      if (!(verdict instanceof CommandError) && verdict.kind === "done") doubt.isUnknown = true;
      return verdict;
    } catch (error) {
      if (answerBytesOf(error) !== undefined) throw doneAndTooLarge(error);
      if (isOf(error, ETCD_CODES.NOT_FOUND)) return await this.#missingLease(sending);
      // This try was refused, and one before it may have been done.
      if (doubt.isUnknown) throw error;
      const refusal = refusalOf(error, this.#names.prefix);
      if (refusal.error.code !== "NO_SPACE") return refusal;
      // The write by which it becomes full is done, and refused all the same.
      doubt.isUnknown = true;
      const slot = await this.#slotOf(sending);
      const before = slot && readSlot(id.sequence, slot);
      doubt.isUnknown = before !== undefined;
      return before ?? refusal;
    }
  }

  /** Tells a command that was done before from one that came late, by what its slot has. */
  async #doneBefore(sending: Sending): Promise<StampVerdict | CommandError> {
    const { id, doubt } = sending;
    const { isUnknown } = doubt;
    // Until the slot is read, it may be the one that was done.
    doubt.isUnknown = true;
    const slot = await this.#slotOf(sending);
    // It goes with its session.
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

  /**
   * Reads keys, all at one revision.
   *
   * @param revision as of which. Default: the present.
   * @throws {EtcdError} when that revision cannot be read.
   */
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
          // One question may be for the key alone, and another for its value.
          if (kv.value.length > 0 || kv.lease !== 0 || !found.has(name)) found.set(name, kv);
        }
      }
    }
    return { kvs: [...found.values()], revision: at ?? this.#requests.revision };
  }

  /** A stamped transaction has several leases, and etcd does not say which one it misses. */
  async #missingLease({ id, caller, leases }: Sending): Promise<CommandError> {
    for (const lease of leases?.() ?? []) {
      const isOver = !await this.#leases.isAlive(lease, caller);
      if (isOver && await this.#leases.isAlive(id.session, caller)) return leaseNotFound(lease);
    }
    return sessionExpired(id.session);
  }
}

/** The error of a command that was done, though nobody can say what it gave. */
export function doneAndTooLarge(cause: unknown): ClusterError {
  const text = "The command was applied, but its result is too large to return";
  return new ClusterError("TOO_LARGE", text, { cause, details: { outcome: "done" } });
}

/** The error for a command of a session that there is not. */
export function sessionExpired(session: number): CommandError {
  const text = `Session ${session} expired, was closed, or never existed`;
  return new CommandError("SESSION_EXPIRED", text, { session });
}

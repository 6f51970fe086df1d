import type { EtcdCompare } from "../../../base/etcd_protocol/mod.ts";
import { type Clock, ClusterError, isJsonObject, sleep } from "../../../base/core/mod.ts";
import { CallerDeadline } from "../../../cluster/state/access/mod.ts";
import {
  CommandError,
  leaseNotFound,
  LOCK_PREFIX,
  type LockAcquire,
  lockKey,
  lockOf,
  type LockResult,
  type Outcome,
  type PutEvent,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { LOCK_CLAIMS, RETRY_MS, ROUNDS } from "./limits.ts";
import { rangeOf } from "./operations.ts";
import type { EtcdRequests } from "./requests.ts";
import type { Sending, StampedRequests } from "./stamped_requests.ts";
import { encodeValue, putOf } from "./values.ts";
import type { EtcdWatches } from "./watches.ts";

const HELD = encodeValue({ state: "held" });
const WAITING = encodeValue({ state: "waiting" });

/** The claims to a lock, the holder's first. */
interface Queue {
  readonly claims: readonly PutEvent[];
  readonly revision: number;
}

/**
 * Locks, as claim keys attached to leases. The oldest claim holds the lock.
 *
 * etcd does not hand locks over. So the node serving a waiter watches only the preceding claim, and
 * once no older claim is left, rewrites the waiter's as held. That write's revision is the fencing
 * token. New claims are always younger, so a claim that is the oldest stays the oldest.
 */
export class EtcdLocks {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #stamped: StampedRequests;
  readonly #watches: EtcdWatches;
  readonly #clock: Clock;

  constructor(
    names: KeyNames,
    requests: EtcdRequests,
    stamped: StampedRequests,
    watches: EtcdWatches,
    clock: Clock,
  ) {
    this.#names = names;
    this.#requests = requests;
    this.#stamped = stamped;
    this.#watches = watches;
    this.#clock = clock;
  }

  /** Acquires a lock for a lease, or queues for it. Repeating it returns the lease's position. */
  async acquire(command: LockAcquire, sending: Sending): Promise<Outcome> {
    const { name, lease, wait = false } = command;
    const { caller } = sending;
    const key = lockKey(name, lease);
    let seen = 0;
    for (let round = 0; round < ROUNDS; round++) {
      // Holds if no claim was written since revision `seen`, when there were none.
      const free: EtcdCompare = {
        ...this.#rangeOf(name),
        result: "LESS",
        target: "MOD",
        modRevision: seen + 1,
      };
      const taken = await this.#put(key, lease, HELD, sending, [free]);
      if (taken instanceof CommandError) return this.#failed(taken);
      if (taken.kind === "done") {
        const { revision } = taken.answer;
        const result: LockResult = {
          ...{ type: "lock", name, key, state: "held", ahead: 0, holder: lease },
          token: revision,
        };
        return { ok: true, revision, result };
      }
      let queue = await this.#queue(name, caller);
      const isKnown = queue.claims.some((claim) => claim.key === key);
      if (!isKnown && taken.kind !== "changed") return this.#failed(forgotten());
      if (!isKnown && queue.claims.length === 0) {
        seen = queue.revision;
        continue;
      }
      if (!isKnown && wait) {
        if (queue.claims.length >= LOCK_CLAIMS) return this.#failed(tooMany(name));
        const queued = await this.#put(key, lease, WAITING, sending);
        if (queued instanceof CommandError) return this.#failed(queued);
        queue = await this.#queue(name, caller);
      }
      return await this.#standing(command, queue, caller);
    }
    return this.#failed(
      new CommandError("OVERLOADED", `The lock "${name}" is under too much contention`),
    );
  }

  /** Waits until a claim is the oldest, then marks it as held, which wakes its watchers. */
  async turn(key: string, signal: AbortSignal): Promise<void> {
    const name = lockOf(key);
    if (name === undefined) return;
    const caller = new CallerDeadline(this.#clock, { signal });
    while (!signal.aborted) {
      try {
        const { claims, revision } = await this.#queue(name, caller);
        const place = claims.findIndex((claim) => claim.key === key);
        const claim = claims[place];
        const before = claims[place - 1];
        if (claim === undefined || isHeld(claim)) return;
        const isNext = before === undefined ||
          await this.#watches.deleted(before.key, revision + 1, signal) && place === 1;
        if (!isNext) continue;
        await this.#hold(claim, caller);
        return;
      } catch (error) {
        if (!(error instanceof ClusterError) || !error.retryable) return;
        await sleep(this.#clock, RETRY_MS, signal);
      }
    }
  }

  async #standing(
    { name, lease }: LockAcquire,
    { claims, revision }: Queue,
    caller: CallerDeadline,
  ): Promise<Outcome> {
    const key = lockKey(name, lease);
    const place = claims.findIndex((claim) => claim.key === key);
    const claim = claims[place];
    const holder = claims[0];
    const about = { type: "lock", name, key, holder: holder?.lease ?? 0 } as const;
    if (claim === undefined) {
      const result: LockResult = { ...about, state: "none", ahead: claims.length };
      return { ok: true, revision, result };
    }
    if (place > 0) {
      return { ok: true, revision, result: { ...about, state: "waiting", ahead: place } };
    }
    const token = isHeld(claim) ? claim.revision : await this.#hold(claim, caller);
    if (token === undefined) return this.#failed(leaseNotFound(lease));
    const result: LockResult = { ...about, state: "held", ahead: 0, token };
    return { ok: true, revision: Math.max(revision, token), result };
  }

  /** Marks the oldest claim as held, idempotently. Returns the token, unless the claim is gone. */
  async #hold(claim: PutEvent, caller: CallerDeadline): Promise<number | undefined> {
    const key = this.#names.key(claim.key);
    const { revision: modRevision, lease = 0 } = claim;
    const txn = {
      compare: [{ key, result: "EQUAL", target: "MOD", modRevision }],
      success: [{ requestPut: { key, value: HELD, lease } }],
      failure: [{ requestRange: { key } }],
    } as const;
    // If the lease has ended, so has its key: the put never runs with a missing lease.
    const answer = await this.#requests.ask("txn", txn, caller);
    const { succeeded, responses: [found], header } = answer;
    return succeeded ? header.revision : rangeOf(found).kvs[0]?.modRevision;
  }

  #put(
    key: string,
    lease: number,
    value: string,
    sending: Sending,
    guards?: readonly EtcdCompare[],
  ) {
    const put = { requestPut: { key: this.#names.key(key), value, lease } };
    return this.#stamped.send(sending, { success: [put] }, guards);
  }

  async #queue(name: string, caller: CallerDeadline): Promise<Queue> {
    const request = { ...this.#rangeOf(name), sortTarget: "CREATE", sortOrder: "ASCEND" } as const;
    const { kvs, header } = await this.#requests.ask("range", request, caller);
    // The range of lock "a" also contains the claims of lock "a/b".
    const claims = kvs.map((kv) => putOf(this.#names, kv)).filter(({ key }) =>
      lockOf(key) === name
    );
    return { claims, revision: header.revision };
  }

  #rangeOf(name: string) {
    return this.#names.under(`${LOCK_PREFIX}${name}/`);
  }

  #failed({ error }: CommandError): Outcome {
    return { ok: false, revision: this.#requests.revision, error };
  }
}

function isHeld({ value }: PutEvent): boolean {
  return isJsonObject(value) && value["state"] === "held";
}

function tooMany(name: string): CommandError {
  return new CommandError("TOO_MANY", `Lock "${name}" already has ${LOCK_CLAIMS - 1} waiters`);
}

/** The error for a command whose slot already holds a later command. */
export function forgotten(): CommandError {
  return new CommandError(
    "STALE_SEQUENCE",
    "The command arrived after later commands of its session: this attempt was not applied",
  );
}

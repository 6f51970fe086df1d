import type { EtcdCompare } from "../protocol/mod.ts";
import { type Clock, ClusterError, isJsonObject, sleep } from "../../core/mod.ts";
import { CallerDeadline } from "../../state/access/mod.ts";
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
} from "../../state/store/mod.ts";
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
  /** As of which revision. */
  readonly revision: number;
}

/**
 * Locks, as claims of leases: keys that go with them. The oldest claim is the holder's.
 *
 * Nobody hands a lock over in etcd. So a node that follows a waiting claim follows the next older
 * one, and that one alone; when it is gone, the claim is put again as the holder's. Its revision is
 * then the fencing token. An older claim cannot come back, since a new one is younger: so what was
 * read once, that there is none, stays true.
 */
export class EtcdLocks {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #stamped: StampedRequests;
  readonly #watches: EtcdWatches;
  readonly #clock: Clock;

  /** Claims nothing yet. */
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

  /** Acquires a lock for a lease, or queues for it. Asked again, it tells where that stands. */
  async acquire(command: LockAcquire, sending: Sending): Promise<Outcome> {
    const { name, lease, wait = false } = command;
    const { caller } = sending;
    const key = lockKey(name, lease);
    let seen = 0;
    for (let round = 0; round < ROUNDS; round++) {
      // Nobody has a claim: nothing has changed there since there was none.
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

  /**
   * Waits for a claim until it is the oldest, and makes it the holder's. Its followers hear of that
   * as of any change of the key.
   *
   * @param signal ends the waiting.
   */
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

  /**
   * Makes the oldest claim the holder's. It is no matter who does it, or how often.
   *
   * @returns the token; `undefined` when the claim is gone.
   */
  async #hold(claim: PutEvent, caller: CallerDeadline): Promise<number | undefined> {
    const key = this.#names.key(claim.key);
    const { revision: modRevision, lease = 0 } = claim;
    const txn = {
      compare: [{ key, result: "EQUAL", target: "MOD", modRevision }],
      success: [{ requestPut: { key, value: HELD, lease } }],
      failure: [{ requestRange: { key } }],
    } as const;
    // A lease that has ended took the key with it: so there is none to be missed.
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
    // The claims to a lock "a/b" lie among those to "a".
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

/** The error for a command that was done long ago, or overtaken by a later one in its slot. */
export function forgotten(): CommandError {
  return new CommandError(
    "STALE_SEQUENCE",
    "The command arrived after later commands of its session: this attempt was not applied",
  );
}

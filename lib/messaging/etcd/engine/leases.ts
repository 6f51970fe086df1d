import { ETCD_CODES } from "../../../base/etcd_protocol/mod.ts";
import {
  type Clock,
  type Millis,
  type Random,
  randomId,
  RenewedMap,
} from "../../../base/core/mod.ts";
import { CallerDeadline, Doubt } from "../../../cluster/state/access/mod.ts";
import type { LeaseResult } from "../../../cluster/state/store/mod.ts";
import { isOf } from "./errors.ts";
import { KeepAliveStream } from "./keep_alive_stream.ts";
import { KNOWN_SESSIONS, SHORTEST_LEASE_S } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";

/**
 * Leases and sessions. A session is an etcd lease to which stamps are attached.
 *
 * Ids are chosen here, since etcd's own do not fit a JSON number. TTLs are rounded up to seconds.
 */
export class EtcdLeases {
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #stream: KeepAliveStream;
  /** When each session is next renewed, if it is used. */
  readonly #sessions = new RenewedMap<number, Millis>();

  constructor(requests: EtcdRequests, clock: Clock, random: Random) {
    this.#requests = requests;
    this.#clock = clock;
    this.#random = random;
    this.#stream = new KeepAliveStream(requests, clock);
  }

  /**
   * Grants a lease. Each attempt uses a new id, or a delayed grant could resurrect a revoked lease.
   * A lease whose reply was lost just expires.
   */
  async grant(ttlMs: Millis, caller: CallerDeadline): Promise<LeaseResult> {
    const ttl = Math.max(SHORTEST_LEASE_S, Math.ceil(ttlMs / 1_000));
    return await this.#requests.repeat(async (timeoutMs) => {
      while (true) {
        const id = randomId(this.#random);
        try {
          const about = { id, ttl };
          const granted = await this.#requests.once("leaseGrant", about, caller, timeoutMs);
          return { type: "lease", lease: id, ttlMs: granted.ttl * 1_000 };
        } catch (error) {
          // The id is taken: draw another.
          if (!isOf(error, ETCD_CODES.FAILED_PRECONDITION)) throw error;
        }
      }
    }, caller);
  }

  /** Revokes a lease, and returns whether it existed. */
  async revoke(id: number, caller: CallerDeadline): Promise<boolean> {
    const doubt = new Doubt();
    try {
      await this.#requests.ask("leaseRevoke", { id }, caller, doubt);
      return true;
    } catch (error) {
      if (!isOf(error, ETCD_CODES.NOT_FOUND)) throw doubt.explain(error);
      return doubt.isUnknown;
    }
  }

  /** Renews a lease. Returns its TTL, or 0 if it is lost. */
  async keepAlive(id: number, caller: CallerDeadline): Promise<Millis> {
    return await this.#stream.keepAlive(id, caller) * 1_000;
  }

  /** Renews leases, and returns the lost ones. */
  async keepAll(ids: readonly number[], caller: CallerDeadline): Promise<number[]> {
    const left = await Promise.all(ids.map((id) => this.keepAlive(id, caller)));
    return ids.filter((_, at) => left[at] === 0);
  }

  async isAlive(id: number, caller: CallerDeadline): Promise<boolean> {
    return (await this.#requests.ask("leaseTimeToLive", { id }, caller)).ttl > 0;
  }

  /** A lease's granted TTL and remaining time, which is 0 once it has ended. */
  async timeToLive(id: number): Promise<{ ttlMs: Millis; leftMs: Millis }> {
    const caller = new CallerDeadline(this.#clock, {});
    const { grantedTtl, ttl } = await this.#requests.ask("leaseTimeToLive", { id }, caller);
    return { ttlMs: grantedTtl * 1_000, leftMs: Math.max(0, ttl) * 1_000 };
  }

  /** Renews a session in the background, if due, when a command uses it. */
  used(session: number, caller: CallerDeadline): void {
    const now = this.#clock.now();
    if (now < (this.#sessions.get(session) ?? 0)) return;
    if (this.#sessions.size >= KNOWN_SESSIONS) this.#sessions.clear();
    this.#sessions.set(session, now + SHORTEST_LEASE_S * 1_000);
    this.keepAlive(session, caller).then(
      (ttlMs) => {
        if (ttlMs > 0) this.#sessions.set(session, now + ttlMs / 3);
        else this.#sessions.delete(session);
      },
      // A later command retries, or finds that the session has expired.
      () => {},
    );
  }

  /** Grants a lease for a session. */
  async openSession(ttlMs: Millis, caller: CallerDeadline): Promise<LeaseResult> {
    const granted = await this.grant(ttlMs, caller);
    this.#sessions.set(granted.lease, this.#clock.now() + granted.ttlMs / 3);
    return granted;
  }

  /** Closes the stream. Leases that were not revoked last until they expire. */
  stop(): void {
    this.#stream.stop();
  }
}

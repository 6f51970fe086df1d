import { ETCD_CODES } from "../protocol/mod.ts";
import { type Clock, type Millis, type Random, randomId, RenewedMap } from "../../core/mod.ts";
import { CallerDeadline, Doubt } from "../../state/access/mod.ts";
import type { LeaseResult } from "../../state/store/mod.ts";
import { isOf } from "./errors.ts";
import { KeepAliveStream } from "./keep_alive_stream.ts";
import { KNOWN_SESSIONS, SHORTEST_LEASE_S } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";

/**
 * The leases of etcd: those that keys live by, and sessions, which are leases that stamps live by.
 *
 * Their ids are chosen here, since those that etcd chooses do not fit a JSON number. Their time
 * counts in whole seconds there, so it is rounded up.
 */
export class EtcdLeases {
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #stream: KeepAliveStream;
  /** When each session is kept alive next, if a command comes. */
  readonly #sessions = new RenewedMap<number, Millis>();

  /** Grants nothing yet. */
  constructor(requests: EtcdRequests, clock: Clock, random: Random) {
    this.#requests = requests;
    this.#clock = clock;
    this.#random = random;
    this.#stream = new KeepAliveStream(requests, clock);
  }

  /**
   * Grants a lease. Each try has an id of its own: a grant that came late would otherwise bring a
   * lease back that was revoked meanwhile. One that nobody heard of ends by itself.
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
          // There is such a lease already.
          if (!isOf(error, ETCD_CODES.FAILED_PRECONDITION)) throw error;
        }
      }
    }, caller);
  }

  /** Ends a lease, with its keys; whether there was one. */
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

  /** Gives a lease its full time again; how long that is, and 0 when the lease is lost. */
  async keepAlive(id: number, caller: CallerDeadline): Promise<Millis> {
    return await this.#stream.keepAlive(id, caller) * 1_000;
  }

  /** Gives each of them its full time again; which of them are lost. */
  async keepAll(ids: readonly number[], caller: CallerDeadline): Promise<number[]> {
    const left = await Promise.all(ids.map((id) => this.keepAlive(id, caller)));
    return ids.filter((_, at) => left[at] === 0);
  }

  /** Whether a lease has not ended. */
  async isAlive(id: number, caller: CallerDeadline): Promise<boolean> {
    return (await this.#requests.ask("leaseTimeToLive", { id }, caller)).ttl > 0;
  }

  /** For how long a lease was granted, and what is left of that; 0: it is over. */
  async timeToLive(id: number): Promise<{ ttlMs: Millis; leftMs: Millis }> {
    const caller = new CallerDeadline(this.#clock, {});
    const { grantedTtl, ttl } = await this.#requests.ask("leaseTimeToLive", { id }, caller);
    return { ttlMs: grantedTtl * 1_000, leftMs: Math.max(0, ttl) * 1_000 };
  }

  /**
   * A command of that session comes: as long as some do, the session lives. The command does not
   * wait for it.
   */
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
      // The next command tries again, or hears that the session is over.
      () => {},
    );
  }

  /** Grants a lease for a session. */
  async openSession(ttlMs: Millis, caller: CallerDeadline): Promise<LeaseResult> {
    const granted = await this.grant(ttlMs, caller);
    this.#sessions.set(granted.lease, this.#clock.now() + granted.ttlMs / 3);
    return granted;
  }

  /** Ends the stream. Leases that nobody revoked live on for their time. */
  stop(): void {
    this.#stream.stop();
  }
}

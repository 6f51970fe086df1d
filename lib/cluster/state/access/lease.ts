import {
  checkedOnRead,
  ClusterError,
  isInteger,
  LEASE_MAX_MS,
  LEASE_MIN_MS,
  LEASE_STEP_MS,
  MEMBERS_SILENT_MS,
  messageOf,
  type Millis,
  Signal,
  type Timer,
} from "../../../base/core/mod.ts";
import { CallerDeadline } from "./caller_deadline.ts";
import { withoutDoubt } from "./doubt.ts";
import { GIVE_BACK_MS, LEASE_RETRY_MS } from "./limits.ts";
import type { StateEngine } from "./engine.ts";
import { resultOf } from "./outcomes.ts";
import type { KeepAlive, LeaseResult } from "../store/mod.ts";

/**
 * A lease that is renewed automatically until it is revoked or lost. When it ends, the cluster
 * deletes the keys attached to it.
 */
export interface Lease extends AsyncDisposable {
  /** The id to pass as `lease` to `kv.put`. */
  readonly id: number;
  /** Milliseconds that the lease lasts without renewal. */
  readonly ttlMs: Millis;
  /** Resolves to the reason when the lease is lost. Never resolves after `revoke`. */
  readonly lost: Promise<ClusterError>;
  /** Aborted when the lease is lost, with the error as its reason. Reading it checks the clock. */
  readonly signal: AbortSignal;
  /** Whether the lease is valid right now. Reads the clock, so late timers do not affect it. */
  readonly isHeld: boolean;
  /**
   * Ends the lease, deleting its keys and releasing its locks in one revision.
   *
   * @returns whether the cluster confirmed it in time. If not, the lease expires after its TTL.
   */
  revoke(): Promise<boolean>;
}

/**
 * A lease that this process renews.
 *
 * It is lost when the cluster says so, when another cluster replies, or when no keep-alive is
 * confirmed within the TTL. We count the TTL on our monotonic clock from when the keep-alive was
 * *sent*, and the leader from when it was applied, so we always give up first. A jump of the
 * leader's clock shortens a lease by at most `LEASE_STEP_MS`, so we give up that much earlier.
 *
 * On Linux the monotonic clock stops during suspend. A holder that resumes relies on its lease for
 * too long, and only the fencing token protects its writes.
 */
export class HeldLease implements Lease {
  /** See {@linkcode Lease.id}. */
  readonly id: number;
  /** See {@linkcode Lease.ttlMs}. */
  readonly ttlMs: Millis;
  /** See {@linkcode Lease.lost}. */
  readonly lost: Promise<ClusterError>;
  /** Emitted when {@linkcode leftMs} has grown. */
  readonly onRenewed: Signal = new Signal();
  readonly #engine: StateEngine;
  readonly #lost = Promise.withResolvers<ClusterError>();
  readonly #controller = new AbortController();
  /** Cancels the keep-alive in flight when the lease ends. */
  readonly #working = new AbortController();
  readonly #onOver: (lease: HeldLease) => void;
  /** How much earlier than the cluster we consider the lease expired. */
  readonly #marginMs: Millis;
  #expiresAt: Millis;
  #isOver = false;
  #isAsking = false;
  #stopListening: (() => void) | undefined;
  #deadline: Timer | undefined;
  #next: Timer | undefined;
  #lastFailure: unknown;

  private constructor(
    engine: StateEngine,
    granted: LeaseResult,
    askedAt: Millis,
    onOver: (lease: HeldLease) => void,
    marginMs: Millis,
  ) {
    this.id = granted.lease;
    this.ttlMs = granted.ttlMs;
    this.lost = this.#lost.promise;
    this.#engine = engine;
    this.#onOver = onOver;
    this.#marginMs = marginMs;
    this.#expiresAt = reliableUntil(askedAt, granted.ttlMs, marginMs);
    checkedOnRead(this.#controller.signal, () => {
      if (!this.#isOver && !this.isHeld) this.#expire();
    });
    this.#watchDeadline();
    this.#keepAliveAt(askedAt + granted.ttlMs / 3);
    this.#stopListening = engine.onLost?.(() => this.#keepAliveAt(engine.clock.now()));
  }

  /**
   * Requests a lease and starts renewing it.
   *
   * @param onOver called once, when the lease is revoked or lost.
   * @param withinMs the request's timeout.
   * @param marginMs how long before it expires in the cluster the lease counts as lost.
   * @throws {RangeError} unless the TTL is 500 ms to a day, and the margin `LEASE_STEP_MS` to half
   * the TTL.
   * @throws {ClusterError} `NO_QUORUM`, `TOO_MANY`, or `TIMEOUT` if the reply came too late.
   */
  static async grant(
    engine: StateEngine,
    ttlMs: Millis,
    signal?: AbortSignal,
    onOver: (lease: HeldLease) => void = () => {},
    withinMs: Millis = ttlMs,
    marginMs: Millis = LEASE_STEP_MS,
  ): Promise<HeldLease> {
    if (!Number.isInteger(ttlMs) || ttlMs < LEASE_MIN_MS || ttlMs > LEASE_MAX_MS) {
      throw new RangeError(`Invalid ttlMs ${ttlMs}: expected ${LEASE_MIN_MS} to ${LEASE_MAX_MS}`);
    }
    if (!isInteger(marginMs, LEASE_STEP_MS, ttlMs / 2)) {
      throw new RangeError(
        `Invalid marginMs ${marginMs}: expected ${LEASE_STEP_MS} to half the TTL`,
      );
    }
    const askedAt = engine.clock.now();
    const granted = await askFor(engine, ttlMs, withinMs, signal);
    if (engine.clock.now() >= reliableUntil(askedAt, ttlMs, marginMs)) {
      throw new ClusterError("TIMEOUT", `No lease of ${ttlMs} ms was granted within its TTL`);
    }
    return new HeldLease(engine, granted, askedAt, onOver, marginMs);
  }

  /** See {@linkcode Lease.signal}. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** See {@linkcode Lease.isHeld}. */
  get isHeld(): boolean {
    return this.leftMs > 0;
  }

  /** For how long it stays valid without a renewal. */
  get leftMs(): Millis {
    return this.#isOver ? 0 : Math.max(0, this.#expiresAt - this.#engine.clock.now());
  }

  /** See {@linkcode Lease.revoke}. */
  async revoke(): Promise<boolean> {
    if (!this.#end()) return false;
    try {
      const revoke = { type: "lease-revoke", lease: this.id } as const;
      const timeoutMs = Math.min(this.ttlMs, MEMBERS_SILENT_MS);
      resultOf(await this.#engine.apply(revoke, { timeoutMs }));
      return true;
    } catch {
      return false;
    }
  }

  /** Marks the lease as lost, without telling the cluster. */
  lose(error: ClusterError): void {
    if (!this.#end()) return;
    this.#controller.abort(error);
    this.#lost.resolve(error);
  }

  /** Revokes it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  #end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#stopListening?.();
    this.#deadline?.cancel();
    this.#next?.cancel();
    this.#working.abort();
    this.#onOver(this);
    return true;
  }

  #watchDeadline(): void {
    const { clock } = this.#engine;
    this.#deadline?.cancel();
    const leftMs = Math.max(0, this.#expiresAt - clock.now());
    this.#deadline = clock.setTimer(leftMs, () => this.#expire());
  }

  #expire(): void {
    const cause = this.#lastFailure;
    const why = cause === undefined ? "no answer" : messageOf(cause);
    const message = `Lease ${this.id} could not be kept alive for its ${this.ttlMs} ms: ${why}`;
    this.lose(new ClusterError("LEASE_NOT_FOUND", message, { cause }));
  }

  #keepAliveAt(at: Millis): void {
    const { clock } = this.#engine;
    const delay = Math.max(0, at - clock.now());
    this.#next?.cancel();
    this.#next = clock.setTimer(delay, () => void this.#keepAlive());
  }

  /** Each keep-alive schedules the next, whether or not it succeeds, so this is not a `retry`. */
  async #keepAlive(): Promise<void> {
    if (this.#isOver || this.#isAsking) return;
    const { clock } = this.#engine;
    const sentAt = clock.now();
    this.#isAsking = true;
    try {
      const keepAlive: KeepAlive = { type: "keep-alive", leases: [this.id] };
      const { lost } = resultOf(
        await this.#engine.apply(keepAlive, {
          timeoutMs: this.#expiresAt - sentAt,
          signal: this.#working.signal,
        }),
      );
      if (this.#isOver) return;
      if (lost.leases.includes(this.id)) {
        this.lose(new ClusterError("LEASE_NOT_FOUND", `Lease ${this.id} has ended in the cluster`));
        return;
      }
      this.#lastFailure = undefined;
      this.#expiresAt = reliableUntil(sentAt, this.ttlMs, this.#marginMs);
      this.#watchDeadline();
      this.#keepAliveAt(sentAt + this.ttlMs / 3);
      this.onRenewed.emit();
    } catch (error) {
      if (this.#isOver) return;
      // In that cluster this id would name an unrelated lease.
      if (isOtherCluster(error)) return this.lose(error);
      this.#lastFailure = error;
      this.#keepAliveAt(clock.now() + LEASE_RETRY_MS);
    } finally {
      this.#isAsking = false;
    }
  }
}

/** Requests a lease. Revokes it if it is granted just after the caller aborts. */
async function askFor(
  engine: StateEngine,
  ttlMs: Millis,
  timeoutMs: Millis,
  signal: AbortSignal | undefined,
): Promise<LeaseResult> {
  const { clock } = engine;
  const caller = new CallerDeadline(clock, { signal });
  caller.check();
  const asking = new AbortController();
  const grant = { type: "lease-grant", ttlMs } as const;
  const answer = engine.apply(grant, { timeoutMs, signal: asking.signal }).then(resultOf);
  const granted = await caller.wait(answer).catch((error) => {
    // If a lease was granted after all, it expires after its TTL.
    throw withoutDoubt(error);
  });
  if (granted !== undefined) return granted;
  const givenBack = answer
    .then(({ lease }) => engine.apply({ type: "lease-revoke", lease }, { timeoutMs: GIVE_BACK_MS }))
    .catch(() => {});
  await new CallerDeadline(clock, { timeoutMs: GIVE_BACK_MS }).wait(givenBack);
  asking.abort(signal?.reason);
  throw new ClusterError("CANCELLED", "The caller gave up", { cause: signal?.reason });
}

/** Whether the reply came from a different cluster than the one that granted the lease. */
export function isOtherCluster(error: unknown): error is ClusterError {
  return error instanceof ClusterError && error.code === "OTHER_CLUSTER";
}

/** The local expiry of a lease granted or renewed by a request sent at `askedAt`. */
function reliableUntil(askedAt: Millis, ttlMs: Millis, marginMs: Millis): Millis {
  return askedAt + ttlMs - marginMs;
}

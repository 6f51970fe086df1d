import {
  ClusterError,
  type JsonObject,
  LEASE_TTL_MS,
  MEMBERS_SILENT_MS,
  type Millis,
  retry,
  WATCH_POLL_MS,
} from "../../../base/core/mod.ts";
import { CallerDeadline } from "./caller_deadline.ts";
import { withoutDoubt } from "./doubt.ts";
import type { AskOptions, StateEngine, WatchRequest } from "./engine.ts";
import { HeldLease, isOtherCluster, type Lease } from "./lease.ts";
import { GIVE_BACK_MS, LEASE_RETRY_MS } from "./limits.ts";
import { resultOf } from "./outcomes.ts";
import type { KeyEvent, LockAcquire } from "../store/mod.ts";

/** Error codes that mean that no member replied. */
const SILENCE: ReadonlySet<string> = new Set(["NO_CLUSTER", "TIMEOUT", "UNREACHABLE"]);

/** Options for acquiring a lock. */
export interface LockOptions {
  /** Milliseconds that the lock outlives a holder that died. Default: 10,000; at least 500. */
  ttlMs?: Millis | undefined;
  /**
   * Milliseconds before another process can acquire the lock at which it counts as lost here. Set
   * it to the time needed to stop the protected work. Default: 200.
   */
  marginMs?: Millis | undefined;
  /** Whether to wait if the lock is held. If false, fails with `LOCKED`. Default: true. */
  wait?: boolean | undefined;
  /**
   * Milliseconds to wait for the lock before failing, with `NO_QUORUM` if there is no majority and
   * otherwise `TIMEOUT`. Default: no limit.
   */
  timeoutMs?: Millis | undefined;
  /** Cancels the wait with `CANCELLED`. */
  signal?: AbortSignal | undefined;
}

/**
 * A lock that is held until it is released or lost.
 *
 * The protected resource should check the fencing token: a process that resumes after a long pause
 * may act before it notices that it has lost the lock.
 */
export interface Lock extends AsyncDisposable {
  /** The name of the lock. */
  readonly name: string;
  /** The fencing token: greater than that of every earlier holder. */
  readonly token: number;
  /** The lock's lease. Keys attached to it are deleted when the lock ends. */
  readonly lease: Lease;
  /** Resolves to the reason when the lock is lost. Never resolves after `release`. */
  readonly lost: Promise<ClusterError>;
  /** Aborted when the lock is lost, with the error as its reason. Reading it checks the clock. */
  readonly signal: AbortSignal;
  /** Whether the lock is valid right now. Reads the clock, so late timers do not affect it. */
  readonly isHeld: boolean;
  /**
   * Releases the lock to the next waiter.
   *
   * @returns whether the cluster confirmed it. If not, the lock expires after its TTL.
   */
  release(): Promise<boolean>;
}

/** Removes the claims to a lock that must give way, and returns whether there were any. */
export type EvictClaims = (options: AskOptions) => Promise<boolean>;

/** A lock whose lease this process keeps alive. */
export class HeldLock implements Lock {
  /** See {@linkcode Lock.name}. */
  readonly name: string;
  /** See {@linkcode Lock.token}. */
  readonly token: number;
  /** See {@linkcode Lock.lease}. */
  readonly lease: HeldLease;

  /** Made by {@linkcode acquireLock}. */
  constructor(name: string, token: number, lease: HeldLease) {
    this.name = name;
    this.token = token;
    this.lease = lease;
  }

  /** See {@linkcode Lock.lost}. */
  get lost(): Promise<ClusterError> {
    return this.lease.lost;
  }

  /** See {@linkcode Lock.signal}. */
  get signal(): AbortSignal {
    return this.lease.signal;
  }

  /** See {@linkcode Lock.isHeld}. */
  get isHeld(): boolean {
    return this.lease.isHeld;
  }

  /** See {@linkcode Lock.release}. */
  release(): Promise<boolean> {
    return this.lease.revoke();
  }

  /** Releases it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/**
 * Acquires a lock. Waiters are served in FIFO order.
 *
 * @param onOver called once, when the lock's lease is revoked or lost.
 * @param onGranted called with that lease, before the wait begins.
 * @param evict called if others are ahead.
 * @throws {ClusterError} `LOCKED` if the lock is held and `wait` is false, `LEASE_NOT_FOUND` if the
 * lease is lost while waiting, `OTHER_CLUSTER` if a different cluster starts replying, `CANCELLED`,
 * `TIMEOUT`, `NO_QUORUM` or `TOO_MANY`.
 */
export async function acquireLock(
  engine: StateEngine,
  name: string,
  options: LockOptions = {},
  onOver?: (lease: HeldLease) => void,
  onGranted?: (lease: HeldLease) => void,
  evict?: EvictClaims,
): Promise<HeldLock> {
  const { ttlMs = LEASE_TTL_MS, wait = true, timeoutMs = Infinity, signal, marginMs } = options;
  const giveUpAt = engine.clock.now() + timeoutMs;
  const givenUp = () =>
    new ClusterError("CANCELLED", `Stopped waiting for the lock "${name}"`, {
      cause: signal?.reason,
    });
  const withinMs = Math.min(ttlMs, timeoutMs);
  const lease = await HeldLease.grant(engine, ttlMs, signal, onOver, withinMs, marginMs)
    .catch((error) => {
      throw signal?.aborted === true ? givenUp() : error;
    });
  onGranted?.(lease);
  try {
    const giveUp = signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
    return await claim({ engine, name, giveUp, giveUpAt, evict }, lease, wait);
  } catch (error) {
    const isCancelled = signal?.aborted === true;
    // There is nothing to revoke in the other cluster.
    if (isOtherCluster(error)) lease.lose(error);
    // Revoking the lease leaves the queue. Without a leader, do not wait: the lease will expire.
    const revoked = lease.revoke();
    const isLeaderless = error instanceof ClusterError &&
      (error.code === "NO_QUORUM" || error.code === "UNREACHABLE");
    const patience = new CallerDeadline(engine.clock, { timeoutMs: GIVE_BACK_MS });
    if (!isLeaderless) await patience.wait(revoked);
    if (isCancelled) throw givenUp();
    throw lease.signal.aborted ? lease.signal.reason : error;
  }
}

/** A pending request for a lock. */
interface Claim {
  readonly engine: StateEngine;
  readonly name: string;
  /** Aborted when the caller gives up, or the lease is lost. */
  readonly giveUp: AbortSignal;
  /** The caller's deadline on the engine's clock, or `Infinity`. */
  readonly giveUpAt: Millis;
  readonly evict: EvictClaims | undefined;
}

/** Queues for the lock, and waits until it is held. */
async function claim(wanted: Claim, lease: HeldLease, wait: boolean): Promise<HeldLock> {
  const { name } = wanted;
  while (true) {
    const acquire: LockAcquire = { type: "lock-acquire", name, lease: lease.id, wait };
    const outcome = await askAgain(
      wanted,
      lease.ttlMs,
      (options) => wanted.engine.apply(acquire, options),
    );
    const standing = resultOf(outcome);
    if (standing.token !== undefined) return new HeldLock(name, standing.token, lease);
    const hasEvicted = wanted.evict && await askAgain(wanted, lease.ttlMs, wanted.evict);
    if (hasEvicted) continue;
    if (standing.state === "none") {
      throw new ClusterError("LOCKED", `Another holder has the lock "${name}"`, {
        details: { holder: standing.holder },
      });
    }
    const token = await turnOf(wanted, standing.key, outcome.revision + 1);
    if (token !== undefined) return new HeldLock(name, token, lease);
  }
}

/**
 * Waits until a queued claim holds the lock.
 *
 * @param key the claim's key: see `LockResult.key`.
 * @returns the token, or `undefined` if the caller should send `lock-acquire` again.
 */
async function turnOf(
  wanted: Claim,
  key: string,
  fromRevision: number,
): Promise<number | undefined> {
  let from = fromRevision;
  while (true) {
    const leftMs = wanted.giveUpAt - wanted.engine.clock.now();
    if (leftMs < 1) {
      throw new ClusterError("TIMEOUT", `Another holder still has the lock "${wanted.name}"`);
    }
    const waitMs = Math.floor(Math.min(WATCH_POLL_MS, leftMs));
    const question: WatchRequest = { op: "watch", key, fromRevision: from, waitMs };
    const outcome = await askAgain(
      wanted,
      WATCH_POLL_MS,
      (options) => wanted.engine.watch(question, options),
    );
    // For example, history was compacted meanwhile.
    if (!outcome.ok) return undefined;
    const { events, nextRevision } = outcome;
    const last = events.at(-1);
    if (last !== undefined) return isHolder(last) ? last.revision : undefined;
    from = nextRevision;
  }
}

function isHolder(event: KeyEvent): boolean {
  return event.type === "put" && (event.value as JsonObject | null)?.["state"] === "held";
}

/**
 * Retries a request until it gets a reply. Keeps trying while there is no leader, but gives up once
 * no member has replied for `MEMBERS_SILENT_MS`.
 */
async function askAgain<Answer>(
  wanted: Claim,
  withinMs: Millis,
  ask: (options: AskOptions) => Promise<Answer>,
): Promise<Answer> {
  const { engine: { clock }, giveUp, giveUpAt } = wanted;
  const once = async () => {
    giveUp.throwIfAborted();
    const leftMs = Math.max(1, giveUpAt - clock.now());
    const options = { timeoutMs: Math.min(withinMs, leftMs), signal: giveUp };
    return await ask(options).catch((error) => {
      // The request is retried, or its place in the queue ends with the lease.
      throw withoutDoubt(error);
    });
  };
  let silentSince = clock.now();
  const shouldRetry = (error: unknown) => {
    if (!(error instanceof ClusterError) || !error.retryable) return false;
    if (error.code === "SHUTTING_DOWN") return false;
    if (!SILENCE.has(error.code)) silentSince = clock.now();
    else if (clock.now() - silentSince >= MEMBERS_SILENT_MS) throw allSilent(error);
    return true;
  };
  return await retry(clock, once, {
    pauseMs: LEASE_RETRY_MS,
    giveUpAt,
    signals: [giveUp],
    shouldRetry,
  });
}

function allSilent(cause: ClusterError): ClusterError {
  const seconds = MEMBERS_SILENT_MS / 1_000;
  return new ClusterError(
    "UNREACHABLE",
    `No member has answered for ${seconds} s: ${cause.message}`,
    {
      cause,
    },
  );
}

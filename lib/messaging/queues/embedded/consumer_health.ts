import { type Clock, type Millis, setNewest } from "../../../base/core/mod.ts";
import {
  ACTIVE_CONSUMER_MS,
  FAILING_STREAK,
  MAX_REST_MS,
  REST_MS,
  RETRY_ELSEWHERE_MS,
  type Settlement,
} from "../protocol/mod.ts";
import {
  type Avoided,
  type Consumer,
  type Ending,
  type Hold,
  isActive,
  type StoredQueue,
} from "../table/mod.ts";

/** Failed jobs of one queue that are remembered: each take may look at them all. */
const FAILED_JOBS = 256;

interface Health {
  /** When its last take arrived. */
  tookAt: Millis;
  /** Its failures since its last success. */
  failures: number;
  /** When it last failed a job, or got one while it was failing. */
  restsSince: Millis;
}

/** What a take may have. */
export interface Share {
  /** The most jobs. */
  readonly max: number;
  /** The jobs that it leaves to other consumers. */
  readonly avoid?: Avoided;
}

/**
 * Steers one queue's jobs away from the consumers that fail them, while another one is healthy. The
 * master calls `share` for each *take*: a consumer's request for jobs, which also *settles*
 * (reports the outcome of) earlier ones. A failing consumer *rests*, without jobs, between tries.
 * See "Failing consumers" in docs/reference/queues.md. A new master learns their health again.
 */
export class ConsumerHealth {
  /** Stops following the queue. */
  readonly stop: () => void;
  readonly #clock: Clock;
  readonly #queue: StoredQueue;
  readonly #health = new WeakMap<Consumer, Health>();
  /** By serial: the consumer that failed a job's last attempt beside a healthy one. */
  readonly #failedBy = new Map<number, Consumer>();

  /** Follows a queue. */
  constructor(clock: Clock, queue: StoredQueue) {
    this.#clock = clock;
    this.#queue = queue;
    this.stop = queue.deliveries.onSettled.subscribe((hold, action) => this.#settled(hold, action));
  }

  /** A take has arrived. */
  arrived(consumer: Consumer): void {
    this.#healthOf(consumer).tookAt = this.#clock.now();
  }

  /** How much longer a consumer gets no job. */
  restMs(consumer: Consumer): Millis {
    const { failures, restsSince } = this.#healthOf(consumer);
    if (failures < FAILING_STREAK || !this.#hasHealthyPeer(consumer)) return 0;
    const restMs = Math.min(REST_MS * 2 ** (failures - FAILING_STREAK), MAX_REST_MS);
    return Math.max(0, restsSince + restMs - this.#clock.now());
  }

  /** Limits a take that is about to be proposed with these settlements, at cluster time `now`. */
  share(consumer: Consumer, max: number, settle: readonly Settlement[], now: Millis): Share {
    const health = this.#healthOf(consumer);
    const failed = settle.filter(({ action }) => isFailure(action));
    const hasNoFailures = health.failures + failed.length + this.#failedBy.size === 0;
    if (max === 0 || hasNoFailures || !this.#hasHealthyPeer(consumer)) return { max };
    const hasSuccess = settle.some(({ action }) => isSuccess(action));
    // Its next take finds these failures counted.
    if (!hasSuccess && (failed.length > 0 || this.restMs(consumer) > 0)) return { max: 0 };
    const isFailing = !hasSuccess && health.failures >= FAILING_STREAK;
    const serials = this.#retriesToAvoid(consumer, isFailing, now);
    // It may have failed a job that it holds, with this take or in an entry that is not yet applied.
    if (failed.length + health.failures > 0) {
      for (const { serial } of consumer.holds.values()) serials.push(serial);
    }
    if (!isFailing && serials.length === 0) return { max };
    if (isFailing) health.restsSince = this.#clock.now();
    return { max: isFailing ? 1 : max, avoid: { serials, lastAttempts: isFailing } };
  }

  #retriesToAvoid(consumer: Consumer, isFailing: boolean, now: Millis): number[] {
    const { jobs, record: { options: { runTimeoutMs } } } = this.#queue;
    const patienceMs = isFailing ? runTimeoutMs : RETRY_ELSEWHERE_MS;
    const serials: number[] = [];
    for (const [serial, failer] of this.#failedBy) {
      if (!isFailing && failer !== consumer) continue;
      const job = jobs.get(serial);
      if (job === undefined || !isActive(job)) this.#failedBy.delete(serial);
      // A delayed job may be due by the time that the take is stamped.
      else if (job.state !== "running" && Math.abs(now - job.at) < patienceMs) serials.push(serial);
    }
    return serials;
  }

  #settled({ consumer: id, serial }: Hold, action: Ending["action"]): void {
    const consumer = this.#queue.deliveries.consumers.get(id) as Consumer;
    const health = this.#healthOf(consumer);
    if (this.#failedBy.size > 0) this.#failedBy.delete(serial);
    if (isSuccess(action)) health.failures = 0;
    if (!isFailure(action)) return;
    health.failures++;
    health.restsSince = this.#clock.now();
    if (this.#hasHealthyPeer(consumer)) setNewest(this.#failedBy, serial, consumer, FAILED_JOBS);
  }

  #hasHealthyPeer(consumer: Consumer): boolean {
    const since = this.#clock.now() - ACTIVE_CONSUMER_MS;
    return this.#queue.deliveries.consumers.values().some((peer) => {
      const { failures, tookAt } = this.#healthOf(peer);
      const isWorking = peer.holds.size > 0 || tookAt > since;
      return peer !== consumer && isWorking && failures < FAILING_STREAK;
    });
  }

  #healthOf(consumer: Consumer): Health {
    let health = this.#health.get(consumer);
    if (health === undefined) {
      this.#health.set(consumer, health = { tookAt: -Infinity, failures: 0, restsSince: 0 });
    }
    return health;
  }
}

function isSuccess(action: Ending["action"]): boolean {
  return action === "done" || action === "park";
}

function isFailure(action: Ending["action"]): boolean {
  return action === "fail" || action === "crash" || action === "dead";
}

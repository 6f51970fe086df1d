import { backoffMs, type Clock, sleep } from "../../../base/core/mod.ts";
import { deliver, DeliveryError } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import type { AlertBatch, Message, Outbox } from "../ledger/mod.ts";
import { alertMarks } from "./alert_marks.ts";
import {
  ALERT_FIRST_RETRY_MS,
  ALERT_LONGEST_RETRY_MS,
  LONGEST_PAUSE_MS,
  MESSAGE_GAP_MS,
} from "./limits.ts";
import { isHeartbeat, type StoredChannel, storedChannels } from "./stored_channels.ts";

/**
 * Delivers the alert messages in an outbox, and retries failures with backoff. Each channel has its
 * own loop, so a slow or failing channel does not delay the others.
 */
export class Courier {
  readonly outbox: Outbox;
  readonly #dependencies: AlertsDependencies;
  readonly #clock: Clock;
  readonly #stopped: AbortSignal;
  readonly #onAttempt: () => void;
  /** The running loops, by channel name. Aborting a controller ends that loop's current pause. */
  readonly #loops = new Map<string, AbortController>();

  constructor(
    dependencies: AlertsDependencies,
    outbox: Outbox,
    stopped: AbortSignal,
    onAttempt = () => {},
  ) {
    this.outbox = outbox;
    this.#dependencies = dependencies;
    this.#clock = dependencies.node.ports.clock;
    this.#stopped = stopped;
    this.#onAttempt = onAttempt;
  }

  /** Whether there are channels that get alerts, and each is failing with a message queued. */
  get isEveryChannelFailing(): boolean {
    const all = this.#recipients().map((name) => this.outbox.recipient(name));
    return all.length > 0 && all.every(({ error, waiting }) => error && waiting.length > 0);
  }

  /** Adds an id, the sender and the time to `batch`. Without `batch`, it makes a test message. */
  compose(batch?: AlertBatch): Message {
    const { node, membership } = this.#dependencies;
    const cluster = String(membership.cluster);
    return {
      id: node.ports.ids.next(),
      cluster,
      clusterName: membership.member(node.id)?.tags["cluster"] ?? cluster.slice(-8),
      from: node.self.name,
      at: Math.floor(this.#clock.wallTime()),
      isTest: batch === undefined,
      items: batch?.items ?? [],
      omitted: batch?.omitted ?? 0,
      dropped: 0,
    };
  }

  enqueue(batch: AlertBatch): void {
    const message = this.compose(batch);
    this.outbox.add(message, this.#recipients());
    for (const mark of alertMarks(batch, message.at)) this.#dependencies.history.share(mark);
  }

  /** Starts to deliver what is waiting. */
  flush(): void {
    const names = storedChannels(this.#dependencies).map(({ name }) => name);
    this.outbox.retain(names);
    for (const name of names) if (!this.#loops.has(name)) void this.#drain(name);
  }

  /** Wakes a channel's loop from its backoff, after the channel has passed a test or is removed. */
  retryNow(name: string): void {
    this.#loops.get(name)?.abort();
  }

  /** Makes one attempt, and records its outcome. */
  async attempt(
    { name, channel }: StoredChannel,
    message: Message,
  ): Promise<DeliveryError | undefined> {
    const { node } = this.#dependencies;
    const error = channel === undefined
      ? new DeliveryError(`${node.self.name} cannot decrypt its URL`)
      : await deliver(this.#clock, channel, message, this.#stopped)
        .then(() => undefined, DeliveryError.from);
    if (this.#stopped.aborted) return error;
    const now = Math.floor(this.#clock.wallTime());
    if (error === undefined) this.outbox.delivered(name, message, now);
    else this.#recordFailure(name, message, error, now);
    this.#onAttempt();
    return error;
  }

  #recordFailure(name: string, message: Message, error: DeliveryError, now: number): void {
    const { node } = this.#dependencies;
    const isFirstFailure = this.outbox.recipient(name).error === null;
    if (isFirstFailure) {
      const warning = `Cannot send to the alert channel ${name}: ${error.message}`;
      node.events.emit({ event: "warning", code: "ALERT_FAILED", message: warning });
    }
    this.outbox.failed(name, error.message, now);
    if (error.isRejected) this.outbox.rejected(name, message);
  }

  async #drain(name: string): Promise<void> {
    let failures = 0;
    while (!this.#stopped.aborted) {
      const message = this.outbox.next(name);
      const stored = message &&
        storedChannels(this.#dependencies).find((each) => each.name === name);
      if (message === undefined || stored === undefined) break;
      const pause = new AbortController();
      this.#loops.set(name, pause);
      const error = await this.attempt(stored, message);
      const pauseMs = error === undefined ? MESSAGE_GAP_MS : Math.max(
        backoffMs(ALERT_FIRST_RETRY_MS, ALERT_LONGEST_RETRY_MS, failures),
        Math.min(error.retryAfterMs, LONGEST_PAUSE_MS),
      );
      failures = error === undefined ? 0 : failures + 1;
      await sleep(this.#clock, pauseMs, AbortSignal.any([this.#stopped, pause.signal]));
    }
    this.#loops.delete(name);
  }

  /** The channels that get alerts: all but the heartbeat URLs, which get only pings. */
  #recipients(): string[] {
    return storedChannels(this.#dependencies)
      .filter((each) => !isHeartbeat(each))
      .map(({ name }) => name);
  }
}

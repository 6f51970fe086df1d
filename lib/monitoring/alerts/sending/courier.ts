import { backoffMs, type Clock, sleep } from "../../../base/core/mod.ts";
import { deliver, DeliveryError } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import type { Message, News, Outbox } from "../ledger/mod.ts";
import { FIRST_RETRY_MS, LONGEST_PAUSE_MS, LONGEST_RETRY_MS, MESSAGE_GAP_MS } from "./limits.ts";
import { isHeartbeat, type StoredChannel, storedChannels } from "./stored_channels.ts";

/** Empties an outbox. Each channel has its own loop, so none waits for another. */
export class Courier {
  readonly outbox: Outbox;
  readonly #dependencies: AlertsDependencies;
  readonly #clock: Clock;
  readonly #over: AbortSignal;
  readonly #onAttempt: () => void;
  /** The channels whose loop is running, each with a way to end its pause. */
  readonly #loops = new Map<string, AbortController>();

  constructor(
    dependencies: AlertsDependencies,
    outbox: Outbox,
    over: AbortSignal,
    onAttempt = () => {},
  ) {
    this.outbox = outbox;
    this.#dependencies = dependencies;
    this.#clock = dependencies.node.ports.clock;
    this.#over = over;
    this.#onAttempt = onAttempt;
  }

  /** Whether there are channels for messages, and all of them fail to take one that is waiting. */
  get reachesNobody(): boolean {
    const all = this.#recipients().map((name) => this.outbox.recipient(name));
    return all.length > 0 && all.every(({ error, waiting }) => error && waiting.length > 0);
  }

  /** Without news, it is a test message. */
  compose(news?: News): Message {
    const { node, membership } = this.#dependencies;
    const cluster = String(membership.cluster);
    return {
      id: node.ports.ids.next(),
      cluster,
      clusterName: membership.member(node.id)?.tags["cluster"] ?? cluster.slice(-8),
      from: node.self.name,
      at: Math.floor(this.#clock.wallTime()),
      isTest: news === undefined,
      items: news?.items ?? [],
      omitted: news?.omitted ?? 0,
      dropped: 0,
    };
  }

  enqueue(news: News): void {
    this.outbox.add(this.compose(news), this.#recipients());
  }

  /** Starts to deliver what is waiting. */
  flush(): void {
    const names = storedChannels(this.#dependencies).map(({ name }) => name);
    this.outbox.retain(names);
    for (const name of names) if (!this.#loops.has(name)) void this.#drain(name);
  }

  /** Ends the pause of a channel that is known to work again. */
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
      : await deliver(this.#clock, channel, message, this.#over)
        .then(() => undefined, DeliveryError.from);
    if (this.#over.aborted) return error;
    const now = Math.floor(this.#clock.wallTime());
    if (error === undefined) this.outbox.delivered(name, message, now);
    else {
      if (this.outbox.recipient(name).error === null) {
        const warning = `Cannot send to the alert channel ${name}: ${error.message}`;
        node.events.emit({ event: "warning", code: "ALERT_FAILED", message: warning });
      }
      this.outbox.failed(name, error.message, now);
      if (error.isRejected) this.outbox.rejected(name, message);
    }
    this.#onAttempt();
    return error;
  }

  async #drain(name: string): Promise<void> {
    let failures = 0;
    while (!this.#over.aborted) {
      const message = this.outbox.next(name);
      const stored = message &&
        storedChannels(this.#dependencies).find((each) => each.name === name);
      if (message === undefined || stored === undefined) break;
      const pause = new AbortController();
      this.#loops.set(name, pause);
      const error = await this.attempt(stored, message);
      const pauseMs = error === undefined ? MESSAGE_GAP_MS : Math.max(
        backoffMs(FIRST_RETRY_MS, LONGEST_RETRY_MS, failures),
        Math.min(error.retryAfterMs, LONGEST_PAUSE_MS),
      );
      failures = error === undefined ? 0 : failures + 1;
      await sleep(this.#clock, pauseMs, AbortSignal.any([this.#over, pause.signal]));
    }
    this.#loops.delete(name);
  }

  #recipients(): string[] {
    return storedChannels(this.#dependencies).filter((each) => !isHeartbeat(each)).map(({ name }) =>
      name
    );
  }
}

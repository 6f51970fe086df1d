import {
  backoffMs,
  ClusterError,
  isInDoubt,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type Millis,
  parseAddress,
  type Ports,
  randomBetween,
  REDIAL_MS,
  StallMeter,
  type Timer,
} from "../../base/core/mod.ts";
import type { Doubt } from "../../cluster/state/access/mod.ts";
import type { Client } from "./client.ts";
import {
  LEADER_LINK_AFTER,
  LEADER_LINK_IDLE_MS,
  LEADER_LINK_LONGEST_REST_MS,
  LEADER_LINK_REST_MS,
  LEADER_LINK_SILENCE_MS,
  LEADER_LINK_WINDOW_MS,
} from "./limits.ts";
import type { PinnedCluster } from "./pinned_cluster.ts";

/** Makes a call through a given connection, with a timeout. */
export type CallThrough = (client: Client, timeoutMs: Millis) => Promise<Json>;

/** The longest leader address accepted in a reply. */
const ADDRESS_CHARACTERS = 300;

/**
 * A second connection, directly to the leader, for a client that uses the state heavily.
 *
 * Any member forwards requests to the leader, and adds the leader's address to the reply. That hop
 * was measured at 13 to 26 % of write latency, so a client connects directly after
 * `LEADER_LINK_AFTER` forwarded requests in a second.
 *
 * This is only an optimization. Without the connection, or when it fails, requests go to the
 * client's own member, which is also the first to learn of a new leader.
 */
export class LeaderLink {
  readonly #ports: Pick<Ports, "clock" | "random">;
  readonly #cluster: PinnedCluster;
  readonly #stall: StallMeter;
  #client: Client | undefined;
  /** Forwarded requests since `#countedFrom`. */
  #passedOn = 0;
  #countedFrom: Millis = -Infinity;
  #connecting: Promise<void> | undefined;
  /** Consecutive connection failures since the leader last replied. */
  #failures = 0;
  /** The end of the backoff after a failure. */
  #restsUntil: Millis = -Infinity;
  #usedAt: Millis = 0;
  #idle: Timer | undefined;
  /** Connections to former leaders that are still closing. */
  readonly #left = new Set<Client>();
  /** Aborted on close, to stop dialing. */
  readonly #over = new AbortController();

  constructor(ports: Pick<Ports, "clock" | "random">, cluster: PinnedCluster) {
    this.#ports = ports;
    this.#cluster = cluster;
    this.#stall = new StallMeter(ports.clock);
  }

  /**
   * Calls the leader if connected, otherwise `member`. A retryable failure at the leader is retried
   * through `member` at once, so the request may run twice.
   *
   * @param wholeMs what `timeoutMs` would be without the caller's deadline.
   * @param doubt is set if the failed attempt may have taken effect.
   */
  async ask(
    member: Client,
    call: CallThrough,
    timeoutMs: Millis,
    wholeMs: Millis,
    doubt: Doubt,
  ): Promise<Json> {
    const { clock } = this.#ports;
    const leader = this.#client;
    this.#usedAt = clock.now();
    if (leader === undefined) return this.#takeLeaderHint(await call(member, timeoutMs), member);
    const sentAt = this.#usedAt;
    const giveUpAt = sentAt + timeoutMs;
    try {
      const answer = await call(leader, timeoutMs);
      this.#failures = 0;
      this.#stall.reset();
      return this.#takeLeaderHint(answer, member);
    } catch (error) {
      if (!(error instanceof ClusterError) || !error.retryable) throw error;
      if (error.code !== "TIMEOUT" || this.#stall.isStalledAfter(sentAt, wholeMs)) {
        this.#drop(leader);
      }
      const leftMs = Math.floor(giveUpAt - clock.now());
      if (leftMs < 1) throw error;
      doubt.isUnknown ||= isInDoubt(error);
      return this.#takeLeaderHint(await call(member, leftMs), member);
    }
  }

  /** Closes the connection gracefully, and opens no more. */
  async close(): Promise<void> {
    this.#over.abort();
    this.#leave();
    await this.#connecting;
    await Promise.all([...this.#left].map((client) => client.close()));
  }

  /** Removes the leader's address from a forwarded reply, and connects to it when worthwhile. */
  #takeLeaderHint(answer: Json, member: Client): Json {
    const now = this.#ports.clock.now();
    this.#usedAt = now;
    if (!isJsonObject(answer) || answer["master"] === undefined) return answer;
    const { master: leader, ...told } = answer;
    if (!isNonEmptyString(leader, ADDRESS_CHARACTERS)) return told;
    // The request was sent before this connection existed.
    if (leader === this.#client?.node.address) return told;
    if (now - this.#countedFrom > LEADER_LINK_WINDOW_MS) {
      this.#countedFrom = now;
      this.#passedOn = 0;
    }
    if (++this.#passedOn < LEADER_LINK_AFTER) return told;
    // A former leader forwarded it to the client's own member, so no second connection is needed.
    if (leader === member.node.address) this.#leave();
    else if (this.#connecting === undefined && now >= this.#restsUntil) {
      this.#connecting = this.#connect(leader).finally(() => this.#connecting = undefined);
    }
    return told;
  }

  /** Drops a failed connection, and backs off. */
  #drop(client: Client): void {
    if (client !== this.#client) return;
    this.#backOff();
    this.#leave();
  }

  /**
   * Backs off with jitter, because all clients lose a leader at once, and exponentially, because
   * the leader may be permanently unreachable from here.
   */
  #backOff(): void {
    const { clock, random } = this.#ports;
    const restMs = backoffMs(LEADER_LINK_REST_MS, LEADER_LINK_LONGEST_REST_MS, this.#failures++);
    this.#restsUntil = clock.now() + randomBetween(random, restMs, 2 * restMs);
  }

  async #connect(leader: string): Promise<void> {
    const { signal } = this.#over;
    this.#passedOn = 0;
    try {
      const bounds = { silenceMs: LEADER_LINK_SILENCE_MS, signal };
      const client = await this.#cluster.connect([parseAddress(leader)], REDIAL_MS, bounds);
      this.#leave();
      this.#client = client;
      this.#stall.reset();
      if (signal.aborted) return this.#leave();
      void client.closed.then(() => this.#client === client && this.#leave());
      this.#lookLater(LEADER_LINK_IDLE_MS);
    } catch (error) {
      // The leader may be unreachable from this client, though the members can reach it.
      if (!(error instanceof ClusterError || error instanceof TypeError)) throw error;
      this.#backOff();
    }
  }

  /** Closes the connection when it is idle, since it costs the leader memory. */
  #lookLater(delayMs: Millis): void {
    const { clock } = this.#ports;
    this.#idle = clock.setTimer(delayMs, () => {
      const leftMs = this.#usedAt + LEADER_LINK_IDLE_MS - clock.now();
      if (leftMs > 0) this.#lookLater(leftMs);
      else this.#leave();
    });
  }

  /** Stops using the connection. Requests in flight may still complete. */
  #leave(): void {
    this.#idle?.cancel();
    this.#idle = undefined;
    const client = this.#client;
    this.#client = undefined;
    if (client === undefined) return;
    this.#left.add(client);
    void client.closed.then(() => this.#left.delete(client));
    client.finish();
  }
}

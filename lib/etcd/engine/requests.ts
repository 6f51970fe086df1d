import {
  type EtcdCalls,
  type EtcdClient,
  EtcdError,
  type EtcdHeader,
  type EtcdKeyValue,
  type EtcdRangeRequest,
} from "../protocol/mod.ts";
import {
  type Clock,
  ClusterError,
  LEADER_WAIT_MS,
  LIST_ENTRIES,
  type Millis,
  sleep,
} from "../../core/mod.ts";
import type { CallerDeadline, Doubt } from "../../state/access/mod.ts";
import { mayBeDone, mayPass, noAnswer } from "./errors.ts";
import { LAST_TRY_MS, RETRY_MS, TRY_MS } from "./limits.ts";

/** Requests whose answer tells a revision that is at least the latest one known when they began. */
const LINEARIZABLE: ReadonlySet<keyof EtcdCalls> = new Set(["range", "txn", "put", "deleteRange"]);

/**
 * Asks etcd, again and again until it answers, and sees to it that it is always the same etcd.
 *
 * A stamp, a lease and a revision mean something in the store that gave them. If another cluster
 * answers, or this one knows less than it did, somebody has restored or swapped it: then all ends.
 */
export class EtcdRequests {
  /** The etcd. */
  readonly client: EtcdClient;
  readonly #clock: Clock;
  readonly #onFailed: (error: ClusterError) => void;
  #failure: ClusterError | undefined;
  #cluster: string | undefined;
  #revision = 0;
  readonly #stopping = new AbortController();

  /** @param onFailed told once, when it must not be asked any more. */
  constructor(client: EtcdClient, clock: Clock, onFailed: (error: ClusterError) => void) {
    this.client = client;
    this.#clock = clock;
    this.#onFailed = onFailed;
  }

  /** The latest revision that it told. */
  get revision(): number {
    return this.#revision;
  }

  /** The id of its cluster; `undefined` before it has answered. */
  get cluster(): string | undefined {
    return this.#cluster;
  }

  /** Whether nothing will be answered any more: trying again is in vain. */
  get isOver(): boolean {
    return this.#failure !== undefined;
  }

  /** Whether its node has left. */
  get isStopped(): boolean {
    return this.#failure?.code === "SHUTTING_DOWN";
  }

  /** Fails all requests from now on. */
  stop(): void {
    this.#failure ??= new ClusterError("SHUTTING_DOWN", "This node is leaving the cluster");
    this.#stopping.abort();
  }

  /**
   * @throws {ClusterError} why it must not be asked any more.
   */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * Makes a request until there is an answer. So it must be harmless to make it twice.
   *
   * @param doubt is set when a try may have been done, and its answer was lost. What changes
   * nothing, or may be done by anybody, leaves none.
   * @throws {EtcdError} what etcd refused it with, when it would do so again.
   * @throws {ClusterError} `NO_QUORUM`, `TIMEOUT` or `CANCELLED`.
   */
  ask<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    caller: CallerDeadline,
    doubt?: Doubt,
  ): Promise<EtcdCalls[Name]["response"]> {
    const attempt = (timeoutMs: Millis) => this.once(name, request, caller, timeoutMs);
    return this.repeat(attempt, caller, doubt);
  }

  /** Reads all keys of a range, page by page: an answer has its bounds. */
  async all(
    range: EtcdRangeRequest & { readonly rangeEnd: Uint8Array },
    caller: CallerDeadline,
  ): Promise<EtcdKeyValue[]> {
    const found: EtcdKeyValue[] = [];
    for (let { key } = range;;) {
      const { kvs, more } = await this.ask("range", { ...range, key, limit: LIST_ENTRIES }, caller);
      for (const kv of kvs) found.push(kv);
      const last = kvs.at(-1);
      if (!more || last === undefined) return found;
      // The next key that there may be.
      key = new Uint8Array([...last.key, 0]);
    }
  }

  /**
   * Makes a request a single time.
   *
   * @throws {EtcdError}
   */
  once<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    { signal }: CallerDeadline,
    timeoutMs: Millis,
  ): Promise<EtcdCalls[Name]["response"]> {
    const isStale = "serializable" in request && request.serializable === true;
    const known = LINEARIZABLE.has(name) && !isStale ? this.#revision : 0;
    return this.client.call(name, request, { signal, timeoutMs }).then((answer) => {
      this.check();
      this.heed(answer.header, known);
      return answer;
    });
  }

  /**
   * Tries something until etcd has answered: see `ask`.
   *
   * @param attempt is told how many milliseconds it may take.
   * @param doubt see `ask`.
   */
  async repeat<Answer>(
    attempt: (timeoutMs: Millis) => Promise<Answer>,
    caller: CallerDeadline,
    doubt?: Doubt,
  ): Promise<Answer> {
    const giveUpAt = Math.min(this.#clock.now() + LEADER_WAIT_MS, caller.at);
    const leftMs = () => giveUpAt - this.#clock.now();
    while (true) {
      this.check();
      caller.check();
      try {
        return await attempt(Math.max(1, Math.ceil(Math.min(TRY_MS, leftMs()))));
      } catch (error) {
        if (doubt !== undefined && mayBeDone(error)) doubt.isUnknown = true;
        if (!(error instanceof EtcdError)) throw error;
        caller.check();
        if (!mayPass(error)) throw error;
        if (leftMs() <= LAST_TRY_MS) throw noAnswer(this.client.endpoints(), error);
      }
      await sleep(this.#clock, RETRY_MS, caller.signal, this.#stopping.signal);
    }
  }

  /**
   * Looks at what an answer says of its store.
   *
   * @param known a revision that the store had reached before it was asked.
   * @throws {ClusterError} `OTHER_CLUSTER` or `DIVERGED`.
   */
  heed({ clusterId, revision }: EtcdHeader, known: number): void {
    // A header that grpc-proxy wrote itself says nothing about the store.
    if (clusterId === "0") return;
    this.#cluster ??= clusterId;
    if (clusterId !== this.#cluster) {
      this.#fail(
        "OTHER_CLUSTER",
        `Another etcd answers: its cluster is ${clusterId}, and this node began with ` +
          `${this.#cluster}; give --state the addresses of one etcd`,
      );
    }
    if (revision < known) {
      this.#fail(
        "DIVERGED",
        `etcd has lost writes: it is at revision ${revision}, and was at ${known} before; ` +
          "if it was restored from a snapshot, do that with --bump-revision 1000000000 " +
          "--mark-compacted, or fencing tokens will go backwards; then restart all nodes",
      );
    }
    if (revision > this.#revision) this.#revision = revision;
  }

  #fail(code: "OTHER_CLUSTER" | "DIVERGED", message: string): never {
    const error = new ClusterError(code, message);
    this.#failure = error;
    this.#stopping.abort();
    this.#onFailed(error);
    throw error;
  }
}

import {
  type EtcdCalls,
  type EtcdClient,
  EtcdError,
  type EtcdHeader,
  type EtcdKeyValue,
  type EtcdRangeRequest,
} from "../../../base/etcd_protocol/mod.ts";
import {
  type Clock,
  ClusterError,
  LEADER_WAIT_MS,
  LIST_ENTRIES,
  type Millis,
  sleep,
} from "../../../base/core/mod.ts";
import type { CallerDeadline, Doubt } from "../../../cluster/state/access/mod.ts";
import { mayBeDone, noAnswer, shouldRetry } from "./errors.ts";
import { LAST_TRY_MS, RETRY_MS, TRY_MS } from "./limits.ts";

/** Requests whose reply has at least the latest revision known when they were sent. */
const LINEARIZABLE: ReadonlySet<keyof EtcdCalls> = new Set(["range", "txn", "put", "deleteRange"]);

/**
 * Sends requests to etcd with retries, and checks that it is still the same etcd.
 *
 * Stamps, leases and revisions are meaningful only in the store that issued them. If the cluster id
 * changes or the revision goes backwards, etcd was replaced or restored, and all requests fail.
 */
export class EtcdRequests {
  readonly client: EtcdClient;
  readonly #clock: Clock;
  readonly #onFailed: (error: ClusterError) => void;
  #failure: ClusterError | undefined;
  #cluster: string | undefined;
  #revision = 0;
  readonly #stopping = new AbortController();

  /** @param onFailed called once if that happens. */
  constructor(client: EtcdClient, clock: Clock, onFailed: (error: ClusterError) => void) {
    this.client = client;
    this.#clock = clock;
    this.#onFailed = onFailed;
  }

  /** The highest revision seen. */
  get revision(): number {
    return this.#revision;
  }

  /** etcd's cluster id; `undefined` before its first reply. */
  get cluster(): string | undefined {
    return this.#cluster;
  }

  /** Whether all further requests will fail. */
  get isOver(): boolean {
    return this.#failure !== undefined;
  }

  /** Whether that is because the node has left. */
  get isStopped(): boolean {
    return this.#failure?.code === "SHUTTING_DOWN";
  }

  /** Fails all requests from now on. */
  stop(): void {
    this.#failure ??= new ClusterError("SHUTTING_DOWN", "This node is leaving the cluster");
    this.#stopping.abort();
  }

  /** Throws if the engine has stopped or failed. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * Retries a request, which must be idempotent, until there is a reply.
   *
   * @param doubt records that an attempt may have been applied and lost its reply. Omit it if that
   * does not matter, as for reads.
   * @throws {EtcdError} for a permanent refusal.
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

  /** Reads a whole range, page by page. */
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
      // The smallest key after the last.
      key = new Uint8Array([...last.key, 0]);
    }
  }

  /** Sends a request once. Rejects with an `EtcdError`. */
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
      this.checkHeader(answer.header, known);
      return answer;
    });
  }

  /** The retry loop of `ask`. `attempt` receives its timeout. */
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
        if (!shouldRetry(error)) throw error;
        if (leftMs() <= LAST_TRY_MS) throw noAnswer(this.client.endpoints(), error);
      }
      await sleep(this.#clock, RETRY_MS, caller.signal, this.#stopping.signal);
    }
  }

  /**
   * Checks a reply's header against the known cluster id and revision.
   *
   * @param known a revision that etcd had reached before the request.
   * @throws {ClusterError} `OTHER_CLUSTER` or `DIVERGED`.
   */
  checkHeader({ clusterId, revision }: EtcdHeader, known: number): void {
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

import {
  type Address,
  CALL_TIMEOUT_MS,
  checkSignal,
  ClusterError,
  type ClusterId,
  DIAL_MS,
  Ending,
  FIRST_DIAL_MS,
  isInDoubt,
  JOIN_MS,
  type Json,
  type JsonObject,
  LEADER_WAIT_MS,
  type Message,
  type Millis,
  onAbort,
  type Ports,
  retry,
  sleep,
  StallMeter,
  turnOf,
} from "../../base/core/mod.ts";
import { AdaptiveTimeout, type AskTimeouts } from "./adaptive_timeout.ts";
import { LeaderLink } from "./leader_link.ts";
import { MemberConnection } from "./member_connection.ts";
import type { CallFate, OutgoingRequest } from "../../base/rpc/mod.ts";
import {
  type AnswerTo,
  Doubt,
  isForLeader,
  isWrite,
  KEY_VALUE_SERVICE,
  type Outcome,
  PROBE_SERVICE,
  RequestWindow,
  sendInDoubt,
  type StateRequest,
} from "../../cluster/state/access/mod.ts";
import { type Client, type ConnectBounds, isHungUp } from "./client.ts";
import { PinnedCluster } from "./pinned_cluster.ts";
import { RedialBackoff } from "./redial_backoff.ts";

/** Milliseconds between retries. */
const RETRY_MS = 100;
/** Default milliseconds for one attempt: the member may itself have to wait for a leader. */
const SILENT_MS = LEADER_WAIT_MS + RETRY_MS;
/** Error codes for which an unstarted call is retried through another member. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  "NO_CLUSTER",
  "NOT_A_MEMBER",
  "SHUTTING_DOWN",
  "UNREACHABLE",
]);

/** Options of a request whose attempts choose their own timeouts. */
interface AttemptTimeouts extends AskTimeouts {
  /** The next attempt's timeout, unless the deadline comes first. Default: `tryMs`. */
  wholeMs?(): Millis;
  /** Whether a reply shows that the member reaches the master. One that is cut off gives others. */
  readonly isForMaster?: boolean;
}

/**
 * A client that fails over to other members of the cluster that it first connected to.
 *
 * Except with `call`, a request may be served twice, so it must be safe to repeat.
 */
export class FailoverClient implements AsyncDisposable {
  /** The timeout of a call that has none, instead of `CALL_TIMEOUT_MS`. */
  defaultTimeoutMs: Millis | undefined;
  readonly #ports: Ports;
  readonly #cluster: PinnedCluster;
  readonly #connection: MemberConnection;
  readonly #leader: LeaderLink;
  readonly #times: AdaptiveTimeout;
  readonly #window: RequestWindow;
  readonly #stall: StallMeter;
  /** Until then the member counts as busy, not silent, because it has answered a probe. */
  #busyUntil: Millis = -Infinity;
  /** The outage for which a connection was dropped, which cancelled its other requests. */
  readonly #droppedFor = new WeakMap<Client, ClusterError>();

  private constructor(ports: Ports, addresses: readonly Address[]) {
    this.#ports = ports;
    this.#cluster = new PinnedCluster(ports);
    this.#leader = new LeaderLink(ports, this.#cluster);
    this.#times = new AdaptiveTimeout(ports.clock);
    this.#window = new RequestWindow(ports.clock, () => this.#probe());
    this.#stall = new StallMeter(ports.clock);
    this.#connection = new MemberConnection(ports, this.#cluster, addresses, {
      connected: () => this.#stall.reset(),
      dropped: () => {
        this.#window.reset();
        this.#busyUntil = -Infinity;
      },
    });
  }

  /**
   * Connects to the first address that answers, and discovers the other members. It retries while a
   * node is still joining, or is too busy because many clients connect at once.
   *
   * @param bounds limits the whole attempt. Default: `FIRST_DIAL_MS` for each address.
   * @throws {ClusterError} `NO_CLUSTER`, also if aborted, or `NOT_A_MEMBER` if a node takes too
   * long to join.
   */
  static async connect(
    ports: Ports,
    addresses: readonly Address[],
    bounds: ConnectBounds = {},
  ): Promise<FailoverClient> {
    const client = new FailoverClient(ports, addresses);
    const { clock, random } = ports;
    const giveUpAt = clock.now() + Math.min(JOIN_MS, bounds.withinMs ?? Infinity);
    const backoff = new RedialBackoff(random);
    let dialAt = -Infinity;
    const connect = async () => {
      const pauseMs = Math.min(dialAt - clock.now(), (giveUpAt - clock.now()) / 2);
      if (pauseMs > 0) await sleep(clock, pauseMs, bounds.signal);
      const leftMs = Math.max(1, Math.ceil(giveUpAt - clock.now()));
      const withinMs = bounds.withinMs && leftMs;
      const eachMs = withinMs === undefined ? DIAL_MS : leftMs;
      const patienceMs = withinMs ?? FIRST_DIAL_MS;
      await client.#connection.open(eachMs, { ...bounds, withinMs, patienceMs });
    };
    await retry(clock, connect, {
      pauseMs: RETRY_MS,
      random,
      deadline: giveUpAt,
      signals: [bounds.signal],
      shouldRetry(error) {
        if (!(error instanceof ClusterError)) return false;
        if (!isHungUp(error)) return ["NOT_A_MEMBER", "NO_QUORUM"].includes(error.code);
        dialAt = clock.now() + backoff.next();
        return true;
      },
    });
    return client;
  }

  /** The cluster that it first connected to. */
  get cluster(): ClusterId | undefined {
    return this.#cluster.id;
  }

  /** The name of the member that it is connected to; `undefined` while it switches to another. */
  get member(): string | undefined {
    return this.#connection.client?.node.name;
  }

  /**
   * Calls `callback` whenever the connection breaks, so that callers can refresh what they rely on.
   * Returns the function that unsubscribes.
   */
  onLost(callback: () => void): () => void {
    return this.#connection.onLost(callback);
  }

  /**
   * Sends a request to the replicated state, failing over until a member answers.
   *
   * @returns the state's outcome, which may be an error.
   * @throws {ClusterError} `CANCELLED`, `OTHER_CLUSTER` if only a different cluster answers, or the
   * last error; with `outcome: "unknown"` if a command may have been applied.
   */
  ask<Request extends StateRequest>(
    request: Request,
    patience: AskTimeouts,
  ): Promise<AnswerTo<Request>> {
    const { signal, traceparent, tryMs = SILENT_MS } = patience;
    const isForMaster = isForLeader(request);
    const wholeMs = () => isForMaster ? this.#times.wholeMs(tryMs) : tryMs;
    const whole = { ...patience, tryMs: patience.timeoutMs, wholeMs, isForMaster };
    const about = { service: KEY_VALUE_SERVICE, body: request as unknown as Json, traceparent };
    const call = (through: Client, withinMs: Millis) =>
      through.call({ ...about, timeoutMs: withinMs, signal });
    const send = (doubt: Doubt) => {
      const attempt = (client: Client, leftMs: Millis) =>
        isForMaster
          ? this.#times.ask(
            tryMs,
            leftMs,
            (ms) => this.#leader.ask(client, call, ms, wholeMs(), doubt),
          )
          : call(client, Math.min(tryMs, leftMs));
      return this.#withFailover(whole, attempt, undefined, doubt) as Promise<unknown>;
    };
    const answer = isWrite(request)
      ? sendInDoubt(send as (doubt: Doubt) => Promise<Outcome>)
      : send(new Doubt());
    return answer as Promise<AnswerTo<Request>>;
  }

  /**
   * Calls a system service that the master answers, through one member after another. The request
   * must be safe to repeat.
   *
   * @param waitMs how long the service may hold the request on purpose.
   * @param doubt is set when an attempt before the last may have taken effect.
   * @throws {ClusterError} the service's error, or as `ask`.
   */
  async askMaster(
    service: string,
    body: Json,
    patience: AskTimeouts,
    waitMs: Millis = 0,
    doubt: Doubt = new Doubt(),
  ): Promise<Json> {
    const { signal, traceparent, timeoutMs, tryMs = SILENT_MS, isPaced, onFailure } = patience;
    const call = (through: Client, withinMs: Millis): Promise<Json> =>
      through.call({ service, body, traceparent, timeoutMs: withinMs, signal });
    const wholeMs = () => waitMs > 0 ? waitMs + SILENT_MS : this.#times.wholeMs(tryMs);
    // A poll stays with the member, which is the first to know of a new master.
    const attempt = (client: Client, leftMs: Millis): Promise<Json> =>
      waitMs > 0
        ? call(client, Math.min(leftMs, wholeMs()))
        : this.#times.ask(tryMs, leftMs, (ms) =>
          this.#leader.ask(client, call, ms, wholeMs(), doubt));
    try {
      return await this.#withFailover(
        {
          timeoutMs,
          tryMs: timeoutMs,
          wholeMs,
          isForMaster: true,
          signal,
          isPaced,
          ...onFailure && { onFailure },
        },
        attempt,
        undefined,
        doubt,
      );
    } catch (error) {
      throw doubt.explain(error);
    }
  }

  async #probe(): Promise<void> {
    const client = await this.#connection.connected();
    try {
      await client.call({ service: PROBE_SERVICE, body: null, timeoutMs: SILENT_MS });
    } catch (cause) {
      // With the etcd backend there is no such service, and the round trip has to do.
      if (ClusterError.from(cause).code === "UNKNOWN_SERVICE") return;
      // Not NO_QUORUM: another member may have a majority, and queues in PostgreSQL need none.
      throw new ClusterError("UNAVAILABLE", "The probe failed", { cause });
    }
    this.#busyUntil = this.#ports.clock.now() + SILENT_MS;
  }

  /**
   * Sends a request with failover, and returns the response without `type` and `id`.
   *
   * @throws {ClusterError} as `ask`.
   */
  async request(message: Message, patience: AskTimeouts): Promise<JsonObject> {
    return await this.#withFailover(patience, async (client, timeoutMs) => {
      const { type: _type, id: _id, ...answer } = await client.request(message, timeoutMs);
      return answer;
    });
  }

  /**
   * Runs several related requests on one member, and repeats all of them on another after a
   * retryable failure. They must be safe to repeat.
   *
   * @throws {ClusterError} as `ask`.
   */
  askTogether<T>(
    patience: AskTimeouts,
    ask: (client: Client, timeoutMs: Millis) => Promise<T>,
  ): Promise<T> {
    return this.#withFailover(patience, ask);
  }

  /**
   * Calls a service. A call that may have started is never resent, so its outcome may be unknown.
   *
   * @throws {ClusterError} the handler's error, or as `ask`.
   */
  call(request: OutgoingRequest): Promise<Json> {
    const { timeoutMs = this.defaultTimeoutMs ?? CALL_TIMEOUT_MS, signal } = request;
    const fate: CallFate = request.fate ?? { isUnstarted: true };
    // A stream has no deadline, but does not look for a member forever.
    const openBy = request.pipe && this.#ports.clock.now() + CALL_TIMEOUT_MS;
    // `details.tries` means that the member has already retried on others, so its error is final.
    const isOver = ({ code, details }: ClusterError) =>
      !fate.isUnstarted || !TRANSIENT_CODES.has(code) || details?.["tries"] !== undefined ||
      (openBy !== undefined && this.#ports.clock.now() > openBy);
    // On Node.js 20, a spread followed by more fields gives each request a hidden class of its own.
    const attempt = (client: Client, leftMs: Millis) =>
      client.call(Object.assign({}, request, { timeoutMs: leftMs, fate }));
    const withFailover = (leftMs: Millis) =>
      this.#withFailover({ timeoutMs: leftMs, tryMs: leftMs, signal }, attempt, isOver);
    const client = this.#connection.client;
    if (client?.wasPaused !== false || signal?.aborted === true) return withFailover(timeoutMs);
    // Nearly every call succeeds at once, and so skips the cost of the retry loop.
    const { clock } = this.#ports;
    const giveUpAt = turnOf(clock) + timeoutMs;
    return attempt(client, timeoutMs).catch((error) => {
      if (!(error instanceof ClusterError) || !error.retryable || isOver(error)) throw error;
      this.#connection.drop(client);
      const leftMs = Math.floor(giveUpAt - clock.now());
      if (leftMs <= RETRY_MS) throw error;
      return withFailover(leftMs);
    });
  }

  /**
   * Yields the member list and then each change, starting over after every failover.
   *
   * @throws {ClusterError} if no member answers in time, or a different cluster does.
   */
  async *watch(patience: AskTimeouts): AsyncGenerator<Message, void, void> {
    const { signal } = patience;
    const ending = new Ending();
    const stopListening = onAbort(signal, () => ending.come());
    try {
      while (signal?.aborted !== true) {
        const client = await this.#withFailover(patience, (connected) => Promise.resolve(connected))
          .catch((error) => {
            if (signal?.aborted !== true) throw error;
          });
        if (client === undefined) return;
        const stream = client.stream({ type: "watch" });
        try {
          while (true) {
            const next = await ending.before(stream.next());
            if (next === undefined || next.done === true) return;
            yield next.value;
          }
        } catch (error) {
          const isTransient = error instanceof ClusterError && error.retryable;
          if (!isTransient || this.#connection.stopped.aborted) throw error;
          this.#connection.drop(client);
        } finally {
          // Not awaited: a generator that is waiting for a message may not return until the
          // connection closes.
          void stream.return();
        }
      }
    } finally {
      stopListening();
    }
  }

  /**
   * Runs `attempt` with retries and failover.
   *
   * @param isOver whether a retryable error is final anyway.
   * @param doubt is set if a failed attempt may have taken effect.
   */
  async #withFailover<T>(
    patience: AttemptTimeouts,
    attempt: (client: Client, timeoutMs: Millis) => Promise<T>,
    isOver: (error: ClusterError) => boolean = () => false,
    doubt = new Doubt(),
  ): Promise<T> {
    const { clock, random } = this.#ports;
    const { timeoutMs, tryMs = SILENT_MS, signal } = patience;
    checkSignal(signal);
    const giveUpAt = clock.now() + timeoutMs;
    let client: Client | undefined;
    /** The last report of a missing quorum or database, if only timeouts have followed it. */
    let outage: ClusterError | undefined;
    /** The last such report, whatever has followed it. */
    let lastOutage: ClusterError | undefined;
    /** The last error other than the timeout of an attempt that was cut short. */
    let earlier: ClusterError | undefined;
    let isCutShort = false;
    let [sentAt, wholeMs] = [0, tryMs];
    const once = async () => {
      checkWanted(signal);
      client = undefined;
      const connected = await this.#connection.connected(giveUpAt, signal);
      sentAt = clock.now();
      wholeMs = patience.wholeMs?.() ?? tryMs;
      const leftMs = Math.ceil(Math.min(tryMs, giveUpAt - sentAt));
      isCutShort = leftMs < tryMs;
      if (leftMs < 1) throw new ClusterError("TIMEOUT", `No member answered in ${timeoutMs} ms`);
      client = connected;
      const answer = await attempt(client, leftMs);
      if (patience.isForMaster && client === this.#connection.client) this.#stall.reset();
      return answer;
    };
    const isMembersFault = ({ code }: ClusterError) => {
      if (code !== "TIMEOUT") return true;
      // Leaving a busy member would make every request in flight start again.
      if (patience.isPaced && clock.now() < this.#busyUntil) return false;
      return clock.now() + RETRY_MS < giveUpAt || this.#stall.isStalledAfter(sentAt, wholeMs);
    };
    const shouldRetry = (error: unknown) => {
      if (!(error instanceof ClusterError) || !error.retryable || isOver(error)) return false;
      patience.onFailure?.(error);
      doubt.isUnknown ||= isInDoubt(error);
      if (error.code === "NO_QUORUM" || error.details?.["endpoint"]) outage = error;
      else if (error.code !== "TIMEOUT") outage = undefined;
      lastOutage = outage ?? lastOutage ?? (client && this.#droppedFor.get(client));
      if (error.code !== "TIMEOUT" || !isCutShort) earlier = error;
      // Another member may be on the side of the majority.
      if (client && client === this.#connection.client && isMembersFault(error)) {
        if (outage === error) this.#droppedFor.set(client, error);
        this.#connection.drop(client);
      }
      return true;
    };
    const signals = [signal, this.#connection.stopped];
    const options = {
      pauseMs: RETRY_MS,
      random,
      deadline: giveUpAt,
      keepsTimeout: true,
      signals,
      shouldRetry,
    };
    const paced = () => {
      client = undefined;
      return this.#window.run(once, giveUpAt - clock.now(), signal);
    };
    return await retry(clock, patience.isPaced ? paced : once, options).catch((error) => {
      const before = outage ?? (isCutShort ? earlier : undefined);
      const last = before === undefined ? error : asBefore(error, before, before === outage);
      lastOutage ??= client && this.#droppedFor.get(client);
      throw lastOutage === undefined ? last : mentioning(lastOutage, last);
    });
  }

  /** Opens a separate connection, which the caller closes. Members take turns. */
  openConnection(signal: AbortSignal): Promise<Client> {
    return this.#connection.openSeparate(signal);
  }

  /** Closes all connections, and fails pending requests. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#connection.stop();
    await Promise.all([this.#leader.close(), this.#connection.closeFormer()]);
  }
}

/**
 * Replaces a final timeout, whose attempt may have had too little time, with the more informative
 * earlier error. The details keep whether the outcome is unknown.
 */
function asBefore(error: unknown, before: ClusterError, isOutage: boolean): unknown {
  if (!(error instanceof ClusterError) || error.code !== "TIMEOUT") return error;
  // What a refusal says about its own attempt is not true of the one that timed out.
  const details = {
    ...(isOutage || before.code === "TIMEOUT") && before.details,
    ...error.details,
  };
  const code = isOutage && (before.code === "NO_QUORUM" || before.code === "UNAVAILABLE")
    ? before.code
    : "TIMEOUT";
  return new ClusterError(code, before.message, { cause: error, details });
}

/**
 * Adds an outage to an error that says only that no answer came. During an outage, each request
 * that fails switches the member, which cancels the attempts of all others. The code stays, since a
 * cancelled attempt may have taken effect.
 */
function mentioning(outage: ClusterError, error: unknown): unknown {
  if (!(error instanceof ClusterError) || error.message === outage.message) return error;
  const { code, message, retryable, details } = error;
  if ((code !== "UNREACHABLE" && code !== "TIMEOUT") || details?.["endpoint"]) return error;
  const options = { cause: error, retryable, ...details && { details } };
  return new ClusterError(code, `${message}. Before that: ${outage.message}`, options);
}

function checkWanted(signal: AbortSignal | undefined): void {
  if (signal?.aborted !== true) return;
  throw new ClusterError("CANCELLED", "The caller gave up", { cause: signal.reason });
}

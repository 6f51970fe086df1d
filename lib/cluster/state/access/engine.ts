import type { Clock, Json, JsonObject, Millis, OptionNames } from "../../../base/core/mod.ts";
import type {
  Command,
  GetResult,
  KeyEvent,
  ListResult,
  Outcome,
  OutcomeOf,
  ReadOutcome,
  Selector,
} from "../store/mod.ts";
import { outcomesOfAll } from "./doubt.ts";

/** The service through which clients send a `StateRequest` to any member. */
export const KEY_VALUE_SERVICE = "muster.kv";
/** The service through which clients download a backup from any member. */
export const BACKUP_SERVICE = "muster.backup";

/** Timeout, cancellation and tracing of a request. */
export interface AskOptions {
  /** Cancels the request with `CANCELLED`. A cancelled command may still have been applied. */
  signal?: AbortSignal | undefined;
  /**
   * Milliseconds until the request fails, with `NO_QUORUM` if there is no majority and otherwise
   * `TIMEOUT`. Default: it fails once no leader has responded for 3,000 ms, which is also a
   * member's maximum. A client retries a write whose outcome is unknown for about 7,000 ms.
   */
  timeoutMs?: Millis | undefined;
  /** The W3C trace context: see `CallOptions`. */
  traceparent?: string | undefined;
}

/** The keys of {@linkcode AskOptions}. */
export const ASK_OPTIONS: OptionNames<AskOptions> = {
  signal: true,
  timeoutMs: true,
  traceparent: true,
};

/** Executes a command. */
export interface ApplyRequest {
  /** The request type. */
  readonly op: "apply";
  /** The command. */
  readonly command: Command;
}

/**
 * Executes several commands independently, in order. Each must satisfy `mayShare`, and so has a
 * sequence number: all are resent if the reply is lost.
 */
export interface ApplyAllRequest {
  /** The request type. */
  readonly op: "apply-all";
  /** At most {@linkcode COMMANDS_TOGETHER} commands. */
  readonly commands: readonly Command[];
}

/** Options common to all reads. */
export interface ReadRequest {
  /** Read the state as it was at that revision. Default: the latest. */
  readonly revision?: number;
  /** Allows any replica to reply: works without a majority, but may be old. Default: false. */
  readonly stale?: boolean;
}

/** Reads one key. */
export interface GetRequest extends ReadRequest {
  /** The request type. */
  readonly op: "get";
  /** The key. */
  readonly key: string;
}

/** Reads a page of the keys with a prefix. */
export interface ListRequest extends ReadRequest {
  /** The request type. */
  readonly op: "list";
  /** The key prefix; `""` for all keys. */
  readonly prefix: string;
  /** The page size. Default and maximum: 1,000. */
  readonly limit?: number;
  /** Starts after this key, the last of the previous page. */
  readonly after?: string;
}

/** Long-polls for changes of a key or prefix. */
export type WatchRequest = Selector & {
  readonly op: "watch";
  /** The first revision to report. Default: the next one. */
  readonly fromRevision?: number;
  /** How many events of `fromRevision` to skip: the previous reply's `skip`. Default: 0. */
  readonly skip?: number;
  /** Milliseconds to wait for a change before an empty reply. Default and maximum: 20,000. */
  readonly waitMs?: Millis;
  /** Allows any replica to reply. Default: false. */
  readonly stale?: boolean;
};

/** A request to the shared state. Its JSON is the wire format. */
export type StateRequest =
  | ApplyRequest
  | ApplyAllRequest
  | GetRequest
  | ListRequest
  | WatchRequest;

/** The reply to `apply-all`. */
export interface ApplyAllAnswer {
  /** Always true: errors are reported per command. */
  ok: true;
  /** The outcome of each command, in order. */
  outcomes: Outcome[];
}

/** Changes of watched keys. */
export interface WatchBatch<Value = Json> {
  /** The changes, in order. A revision is never split across batches. */
  events: KeyEvent<Value>[];
  /** The revision to resume from: all earlier changes have been delivered. */
  nextRevision: number;
}

/** One reply to a watch. A revision too large for one frame is split across replies. */
export interface WatchAnswer extends WatchBatch {
  /** Events of `nextRevision` already delivered; pass it in the next request. Default: 0. */
  skip?: number;
}

/** The outcome of a watch request. `COMPACTED` has the revision to resume from in its details. */
export type WatchOutcome =
  | { ok: true; revision: number } & WatchAnswer
  | Extract<Outcome, { ok: false }>;

/** The reply type of each `op`. */
export interface StateAnswers {
  /** The command's outcome. */
  apply: Outcome;
  /** Each command's outcome. */
  "apply-all": ApplyAllAnswer;
  /** The key, or `null`. */
  get: ReadOutcome<GetResult>;
  /** A page of keys. */
  list: ReadOutcome<ListResult>;
  /** The changes; empty if the poll timed out. */
  watch: WatchOutcome;
}

/** The reply type of a request. */
export type AnswerTo<Request extends StateRequest> = StateAnswers[Request["op"]];

/**
 * A backend of the shared state: the cluster's voters ({@linkcode EmbeddedEngine}) or etcd.
 *
 * State errors such as `COMPACTED` are returned as outcomes; an exception means there was no reply.
 * Arguments and results may share values with the state and must not be mutated.
 * {@linkcode KvClient} copies them for applications.
 */
export interface StateEngine {
  /** The clock that times lease renewals. */
  readonly clock: Clock;
  /**
   * Executes a command once, however often it has to be resent.
   *
   * @throws {ClusterError} `NO_QUORUM`, `TIMEOUT`, `CANCELLED` or `NOT_READY`. With `outcome:
   * "unknown"` in its details, the command may still have been applied.
   */
  apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>>;
  /** Executes several numbered commands, each like `apply`. If absent, they are sent singly. */
  applyAll?(commands: readonly Command[], options?: AskOptions): Promise<Outcome[]>;
  /** Reads a key, linearizably unless the request is `stale`. */
  get(request: GetRequest, options?: AskOptions): Promise<ReadOutcome<GetResult>>;
  /** Reads a page of keys, linearizably unless the request is `stale`. */
  list(request: ListRequest, options?: AskOptions): Promise<ReadOutcome<ListResult>>;
  /** Long-polls for changes. Resuming from each reply delivers every change once. */
  watch(request: WatchRequest, options?: AskOptions): Promise<WatchOutcome>;
  /** The state's section of `status`. */
  status(): JsonObject;
  /** Whether the node has left or the client is closed. Default: false. */
  readonly isOver?: boolean;
  /**
   * Subscribes to loss of the engine's connection, and returns the unsubscribe function. Lease
   * holders then renew at once, since the next connection may reach another cluster.
   */
  onLost?(callback: () => void): () => void;
}

/** Whether only the leader can serve a request. Any replica can serve the others. */
export function isForLeader(request: StateRequest): boolean {
  return isWrite(request) || (request.op !== "watch" && request.stale !== true);
}

/** Whether a request may change the state. */
export function isWrite(request: StateRequest): request is ApplyRequest | ApplyAllRequest {
  return request.op === "apply" || request.op === "apply-all";
}

/** The commands in a request; none for a read. */
export function commandsOf(request: StateRequest): readonly Command[] {
  if (request.op === "apply-all") return request.commands;
  return request.op === "apply" ? [request.command] : [];
}

/** Commands whose results contain values. */
const READING: ReadonlySet<unknown> = new Set(["cas", "transaction"]);

/**
 * Whether a command may be batched: it is numbered and its result is small. A hundred values might
 * not fit one frame, and sessions evict large results early, so outcomes would be lost.
 */
export function mayShare({ session, type }: { session?: unknown; type?: unknown }): boolean {
  return session !== undefined && !READING.has(type);
}

/**
 * Whether a command is a transaction that only reads. It is safe to repeat if its session has
 * discarded the result, as happens to many large ones.
 */
export function isReadOnly(command: Command): boolean {
  if (command.type !== "transaction") return false;
  // The command has not been validated yet.
  return [command.then ?? [], command.else ?? []].every((branch) =>
    Array.isArray(branch) && branch.every((step) => step?.type === "get" || step?.type === "list")
  );
}

/** Dispatches a request to the engine's method for its `op`. */
export function askEngine(
  engine: StateEngine,
  request: StateRequest,
  options?: AskOptions,
): Promise<StateAnswers[StateRequest["op"]]> {
  switch (request.op) {
    case "apply":
      return engine.apply(request.command, options);
    case "apply-all":
      return applyAll(engine, request.commands, options)
        .then((outcomes) => ({ ok: true, outcomes }));
    case "get":
      return engine.get(request, options);
    case "list":
      return engine.list(request, options);
    case "watch":
      return engine.watch(request, options);
  }
}

/** Executes numbered commands, in one batch if the engine supports that. */
export function applyAll(
  engine: StateEngine,
  commands: readonly Command[],
  options?: AskOptions,
): Promise<Outcome[]> {
  return engine.applyAll?.(commands, options) ??
    outcomesOfAll(commands.map((command) => engine.apply(command, options)));
}

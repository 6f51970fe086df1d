import {
  type Clock,
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  type Millis,
} from "../../core/mod.ts";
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
import { COMMANDS_TOGETHER } from "./limits.ts";

/** The service by which clients use the state through any member. It takes a `StateRequest`. */
export const KEY_VALUE_SERVICE = "muster.kv";
/** The service by which a client reads the whole state through any member. */
export const BACKUP_SERVICE = "muster.backup";

/** For how long a request goes on. */
export interface AskOptions {
  /**
   * Gives the request up: it fails with `CANCELLED`. Whether a command was done is unknown then.
   */
  signal?: AbortSignal | undefined;
  /**
   * Milliseconds until the request fails: with `NO_QUORUM` when there is no majority, else with
   * `TIMEOUT`. Default: it fails when no leader has answered for 3,000 ms.
   */
  timeoutMs?: Millis | undefined;
  /** The trace that it belongs to: see `CallOptions`. */
  traceparent?: string | undefined;
}

/** Executes a command. */
export interface ApplyRequest {
  /** Which request it is. */
  readonly op: "apply";
  /** What is to be done. */
  readonly command: Command;
}

/**
 * Executes several commands, each for itself and in that order. Each has a number in a session of
 * its caller's, since all are sent again when the answer is lost; and `mayShare` holds for it.
 */
export interface ApplyAllRequest {
  /** Which request it is. */
  readonly op: "apply-all";
  /** What is to be done; at most {@linkcode COMMANDS_TOGETHER}. */
  readonly commands: readonly Command[];
}

/** What every read may say. */
export interface ReadRequest {
  /** Read the state as it was at that revision. Default: the latest. */
  readonly revision?: number;
  /**
   * Whether any copy of the state will do. It may be old, and can be read without a majority.
   * Default: false.
   */
  readonly stale?: boolean;
}

/** Reads one key. */
export interface GetRequest extends ReadRequest {
  /** Which request it is. */
  readonly op: "get";
  /** The key. */
  readonly key: string;
}

/** Reads a page of the keys with a prefix. */
export interface ListRequest extends ReadRequest {
  /** Which request it is. */
  readonly op: "list";
  /** What the keys begin with; `""` for all keys. */
  readonly prefix: string;
  /** How many keys the page may have. Default and maximum: 1,000. */
  readonly limit?: number;
  /** Only keys behind this one: the last one of the page before. Default: from the first. */
  readonly after?: string;
}

/** Asks for the changes of some keys, or waits for the first one. */
export type WatchRequest = Selector & {
  readonly op: "watch";
  /** The first revision whose changes are wanted. Default: the next one. */
  readonly fromRevision?: number;
  /**
   * How many changes of `fromRevision` are known already, as the answer before said: one revision
   * may come in several answers. Default: 0.
   */
  readonly skip?: number;
  /**
   * Milliseconds to wait for a change; without one the answer is empty. Default and maximum:
   * 20,000.
   */
  readonly waitMs?: Millis;
  /** Whether any copy of the state will do. Default: false. */
  readonly stale?: boolean;
};

/** All requests to the shared state. On the wire they are the same, as JSON. */
export type StateRequest =
  | ApplyRequest
  | ApplyAllRequest
  | GetRequest
  | ListRequest
  | WatchRequest;

/** What came of several commands. */
export interface ApplyAllAnswer {
  /** Always true: what the state refuses is said by command. */
  ok: true;
  /** What came of each, in their order. */
  outcomes: Outcome[];
}

/** Changes of watched keys. */
export interface WatchBatch<Value = Json> {
  /** The changes in order, with all those of a revision together. */
  events: KeyEvent<Value>[];
  /** The revision from which to go on: all changes before it have been told. */
  nextRevision: number;
}

/**
 * One answer to a watch. Where a revision has more changes than a frame takes, `events` has only
 * some of them.
 */
export interface WatchAnswer extends WatchBatch {
  /**
   * How many changes of `nextRevision` have been told, too: the next request repeats it. Default:
   * 0.
   */
  skip?: number;
}

/** How a watch request ended. The details of `COMPACTED` name the revision from which to go on. */
export type WatchOutcome =
  | { ok: true; revision: number } & WatchAnswer
  | Extract<Outcome, { ok: false }>;

/** What each kind of request is answered with, by its `op`. */
export interface StateAnswers {
  /** What came of the command. */
  apply: Outcome;
  /** What came of each of the commands. */
  "apply-all": ApplyAllAnswer;
  /** The key, or `null`. */
  get: ReadOutcome<GetResult>;
  /** A page of keys. */
  list: ReadOutcome<ListResult>;
  /** The changes; none if there was none in time. */
  watch: WatchOutcome;
}

/** The answer to a request of that type. */
export type AnswerTo<Request extends StateRequest> = StateAnswers[Request["op"]];

/**
 * The shared state, whoever keeps it: the voters of the cluster ({@linkcode EmbeddedEngine}), or
 * another program.
 *
 * Errors of the state, such as `COMPACTED`, are answers. What is thrown means that there is no
 * answer. Values that are given and answered may be shared with the state itself, so nobody may
 * change them; {@linkcode KvClient} gives programs copies.
 */
export interface StateEngine {
  /** The clock by which leases are kept alive. */
  readonly clock: Clock;
  /**
   * Executes a command. It is done once, however often it has to be sent.
   *
   * @throws {ClusterError} `NO_QUORUM`, `TIMEOUT`, `CANCELLED` or `NOT_READY`. With
   * `outcome: "unknown"` in its details the command may have been done all the same.
   */
  apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>>;
  /**
   * Executes several commands that have numbers, as `apply` does each. Default: each is sent by
   * itself.
   */
  applyAll?(commands: readonly Command[], options?: AskOptions): Promise<Outcome[]>;
  /** Reads a key. Unless the request is `stale`, the answer is linearizable. */
  get(request: GetRequest, options?: AskOptions): Promise<ReadOutcome<GetResult>>;
  /** Reads a page of keys. Unless the request is `stale`, the answer is linearizable. */
  list(request: ListRequest, options?: AskOptions): Promise<ReadOutcome<ListResult>>;
  /**
   * Reads changes, and waits for the first. Asked again as the answers say, it tells each change
   * once.
   */
  watch(request: WatchRequest, options?: AskOptions): Promise<WatchOutcome>;
  /** What `status` shows of it. */
  status(): JsonObject;
  /**
   * Whether nothing will be answered any more, since its node has left or its client is closed.
   * Default: it never is.
   */
  readonly isOver?: boolean;
  /**
   * Subscribes to the loss of the link to the state, where an engine has one; the returned function
   * ends that. The holder of a lease then asks at once whether it still has it, since another
   * cluster may answer next.
   */
  onLost?(callback: () => void): () => void;
}

/** Whether the leader alone can answer a request; any copy of the state will do for others. */
export function isForLeader(request: StateRequest): boolean {
  return isWrite(request) || (request.op !== "watch" && request.stale !== true);
}

/** Whether a request may change the state. */
export function isWrite(request: StateRequest): request is ApplyRequest | ApplyAllRequest {
  return request.op === "apply" || request.op === "apply-all";
}

/** The commands in a request; none in one that reads. */
export function commandsOf(request: StateRequest): readonly Command[] {
  if (request.op === "apply-all") return request.commands;
  return request.op === "apply" ? [request.command] : [];
}

/** Commands that are answered with what keys hold. */
const READING: ReadonlySet<unknown> = new Set(["cas", "transaction"]);

/**
 * Whether a command may share a request with others: it has a number, and its answer is small. A
 * hundred values would not fit one frame, and the state soon forgets large answers: nobody would
 * hear what was done.
 */
export function mayShare({ session, type }: { session?: unknown; type?: unknown }): boolean {
  return session !== undefined && !READING.has(type);
}

/** Calls the method of an engine that a request stands for. */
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

/** Executes commands that have numbers: together where the engine can. */
export function applyAll(
  engine: StateEngine,
  commands: readonly Command[],
  options?: AskOptions,
): Promise<Outcome[]> {
  return engine.applyAll?.(commands, options) ??
    outcomesOfAll(commands.map((command) => engine.apply(command, options)));
}

/**
 * Reads a request that came as JSON. It checks the kind of request alone: the state judges the
 * fields.
 *
 * @param service the service that was called, for the error.
 * @throws {ClusterError} `BAD_REQUEST` when it is not one.
 */
export function parseStateRequest(body: Json, service: string): StateRequest {
  if (!isJsonObject(body)) throw new ClusterError("BAD_REQUEST", `"${service}" takes {"op": …}`);
  switch (body["op"]) {
    case "apply":
      if (isJsonObject(body["command"])) break;
      throw new ClusterError("BAD_REQUEST", '"apply" takes a "command"');
    case "apply-all":
      if (isNumberedList(body["commands"])) break;
      throw new ClusterError(
        "BAD_REQUEST",
        `"apply-all" takes 1 to ${COMMANDS_TOGETHER} "commands", each with a "session", and no "cas" or "transaction"`,
      );
    case "get":
    case "list":
    case "watch":
      break;
    default:
      throw new ClusterError(
        "BAD_REQUEST",
        `"${service}" has no op ${JSON.stringify(body["op"])}`,
      );
  }
  return body as unknown as StateRequest;
}

function isNumberedList(commands: Json | undefined): boolean {
  return Array.isArray(commands) && commands.length > 0 && commands.length <= COMMANDS_TOGETHER &&
    commands.every((command) => isJsonObject(command) && mayShare(command));
}

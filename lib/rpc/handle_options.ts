import type { Json } from "../core/mod.ts";
import type { CallFate, ServiceHandler } from "./call_context.ts";
import type { ServedCall } from "./served_call.ts";
import type { ParticipantPool } from "./participation.ts";
import type { ServiceFeatures } from "./middleware.ts";

/**
 * Two-phase commit for state that is not in an SQL database. Each hook gets a `context.branch`.
 * `commit` and `abort` may be repeated, and must succeed for a branch that they do not know.
 */
export interface ParticipantHooks {
  /** Stores the work durably, so that it can still commit after a crash. Throwing aborts. */
  prepare(branch: string): unknown;
  /** Applies prepared work. It is called until it succeeds. */
  commit(branch: string): unknown;
  /** Discards the work, prepared or not. */
  abort(branch: string): unknown;
  /** At the start: lists the branches that are prepared and not finished. */
  recover(): Iterable<string> | Promise<Iterable<string>>;
}

/** Whether handlers take part in distributed transactions. */
export interface TransactionalOptions {
  /** `true` for handlers that `enlist` databases, or hooks for other state. Default: false. */
  readonly transactional?: boolean | ParticipantHooks | undefined;
}

/** How many calls of a service may be under way at once, over all callers. */
export interface HandleOptions extends ServiceFeatures, TransactionalOptions {
  /** Calls that run at once; further ones wait. Default: no bound. */
  readonly concurrency?: number | undefined;
  /** Calls that wait; further ones are refused with `OVERLOADED`. Default 256. */
  readonly queue?: number | undefined;
}

/**
 * Serves the calls of one service for a part that lets them wait, or that refuses some.
 *
 * @param fate cleared of `isUnstarted` when the call is started: until then a failure says that it
 * may be made again elsewhere, whatever it does.
 */
export type QueueingHandler = (
  body: Json,
  context: ServedCall,
  fate: CallFate,
) => ReturnType<ServiceHandler>;

/** What a service has under way at one node. */
export interface ServiceLoad {
  /** Calls that run. */
  readonly running: number;
  /** Calls that wait to be started. */
  readonly waiting: number;
  /** Programs that serve them; absent of a handler in the node's own process. */
  readonly workers?: number;
}

/** What a part says of a service that it serves by more than one function. */
export interface QueueingOptions {
  /** Who serves its calls in transactions; absent if nobody can. */
  readonly participants?: ParticipantPool | undefined;
  /**
   * Whether a call would be started here at once: then callers of this node go nowhere else. By
   * default it always would, as by any handler in this process.
   */
  readonly isFree?: (() => boolean) | undefined;
  /** What it has under way: by this it is compared with other members while it is not free. */
  readonly load?: (() => ServiceLoad) | undefined;
  /** How many calls it can run at once. Default: any number. */
  readonly slots?: (() => number) | undefined;
  /**
   * Whether the handler is a {@linkcode QueueingHandler}, which says itself when a call starts. By
   * default a call counts as started when its handler is called.
   */
  readonly isQueueing?: boolean | undefined;
  /**
   * Whether it writes out what it is given before it returns, and answers with what nobody else
   * holds: then this node's own calls are not copied for it once more. Default false.
   */
  readonly isCopying?: boolean | undefined;
}

import { checkCallback, type Json } from "../core/mod.ts";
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
  /** Called at startup: lists the branches that are prepared but not committed or aborted. */
  recover(): Iterable<string> | Promise<Iterable<string>>;
}

/** Whether handlers take part in distributed transactions. */
export interface TransactionalOptions {
  /** `true` for handlers that `enlist` databases, or hooks for other state. Default: false. */
  readonly transactional?: boolean | ParticipantHooks | undefined;
}

/** Options for serving a service. The limits apply to all callers together. */
export interface HandleOptions extends ServiceFeatures, TransactionalOptions {
  /** The most calls that run at once; further calls are queued. Default: no limit. */
  readonly concurrency?: number | undefined;
  /** The most queued calls; further calls fail with `OVERLOADED`. Default: 256. */
  readonly queue?: number | undefined;
}

/**
 * A handler that may queue or reject calls. It clears `fate.isUnstarted` when it starts a call; a
 * failure before that lets the caller retry elsewhere, even if the call is not idempotent.
 */
export type QueueingHandler = (
  body: Json,
  context: ServedCall,
  fate: CallFate,
) => ReturnType<ServiceHandler>;

/** A service's load on one node. */
export interface ServiceLoad {
  /** Running calls. */
  readonly running: number;
  /** Queued calls. */
  readonly waiting: number;
  /** The number of workers; absent for an in-process handler. */
  readonly workers?: number;
}

/** Describes a service that is backed by a queue or a worker pool. */
export interface QueueingOptions {
  /** Serves its calls in transactions; absent if the service is not transactional. */
  readonly participants?: ParticipantPool | (() => ParticipantPool) | undefined;
  /** Whether a call would start at once, in which case local calls stay local. Default: true. */
  readonly isFree?: (() => boolean) | undefined;
  /** Its load, which the balancer compares with other members' while it is not free. */
  readonly load?: (() => ServiceLoad) | undefined;
  /** How many calls it can run at once. Default: any number. */
  readonly slots?: (() => number) | undefined;
  /**
   * Whether the handler is a {@linkcode QueueingHandler}. Otherwise a call counts as started when
   * its handler is called.
   */
  readonly isQueueing?: boolean | undefined;
  /**
   * Whether the handler serializes the body before it returns, and replies with an unshared value.
   * Local calls then skip their own copy. Default: false.
   */
  readonly isCopying?: boolean | undefined;
  /** Whether the handler passes bodies on to another process, unread. Default: false. */
  readonly isRelaying?: boolean | undefined;
}

/** Throws a `TypeError` if a hook is not a function. */
export function checkParticipantHooks(hooks: ParticipantHooks): void {
  for (const hook of ["prepare", "commit", "abort", "recover"] as const) {
    checkCallback(`transactional.${hook}`, hooks[hook]);
  }
}

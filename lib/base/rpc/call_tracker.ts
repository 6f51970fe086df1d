import { ClusterError, isInDoubt, messageOf } from "../core/mod.ts";

/**
 * The codes of calls that never started. A handler may throw them too, but then its own node votes
 * against the transaction.
 */
const REFUSALS: ReadonlySet<string> = new Set([
  "UNKNOWN_SERVICE",
  "UNKNOWN_MEMBER",
  "NOT_SUPPORTED",
  "OVERLOADED",
  "UNAVAILABLE",
  "CIRCUIT_OPEN",
]);

/** Follows the calls of a transaction. It may commit only if all that started have succeeded. */
export class CallTracker {
  /** The number of calls in flight. */
  running = 0;
  /** The first failure. */
  failure: string | undefined;

  /** Why the transaction must not commit now. */
  get objection(): string | undefined {
    return this.failure ?? (this.running > 0 ? "a call is still running: await it" : undefined);
  }

  /** Follows a call. `isUnstarted` tells which failures leave the transaction intact. */
  async track<T>(
    what: string,
    call: () => T | Promise<T>,
    isUnstarted: (error: unknown) => boolean = isRefusal,
  ): Promise<T> {
    this.running++;
    try {
      return await call();
    } catch (error) {
      if (!isUnstarted(error)) this.failure ??= `"${what}" failed: ${messageOf(error)}`;
      throw error;
    } finally {
      this.running--;
    }
  }
}

/** Whether an error says that its call never started. */
export function isRefusal(error: unknown): boolean {
  return error instanceof ClusterError && REFUSALS.has(error.code) && !isInDoubt(error);
}

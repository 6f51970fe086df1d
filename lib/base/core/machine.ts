/** Milliseconds, of a duration or on a node's monotonic clock (whose zero is arbitrary). */
export type Millis = number;

/**
 * A protocol as a pure state machine: it takes the time and one input, and returns effects.
 *
 * The caller performs the effects in order, and finishes a `persist` before any later `send`. A
 * machine never throws on remote data, and has no clock or randomness of its own.
 */
export interface Machine<Input, Effect> {
  /** Takes one input at the monotonic time `now`, which never goes back. */
  handle(now: Millis, input: Input): Effect[];
  /** When the next `{ type: "tick" }` input is due; `undefined` if none is. */
  nextDeadline(): Millis | undefined;
}

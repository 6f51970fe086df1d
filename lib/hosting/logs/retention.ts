import type { Millis } from "../../base/core/mod.ts";

/** How much of each application's log a member keeps. */
export interface LogRetention {
  /** The size of its files. */
  readonly bytes: number;
  /** The age of its lines. */
  readonly ageMs: Millis;
}

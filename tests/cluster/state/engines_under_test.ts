import type { Json, Millis } from "../../../lib/base/core/mod.ts";
import type { Operation, StateEngine } from "../../../lib/cluster/state/mod.ts";

/** In what engines may differ. */
export interface EngineLimits {
  /** Milliseconds of the shortest lease that it grants. */
  readonly leaseMinMs: Millis;
}

/** Where the members keep the state themselves. */
export const EMBEDDED_LIMITS: EngineLimits = { leaseMinMs: 500 };
/** Where an etcd keeps it, whose timing is the default one. */
export const ETCD_LIMITS: EngineLimits = { leaseMinMs: 2_000 };

/** The ways to one and the same state: two programs that use it, if perhaps by one engine. */
export interface EnginesUnderTest extends AsyncDisposable {
  readonly first: StateEngine;
  readonly second: StateEngine;
  readonly limits: EngineLimits;
}

/** What promises of an engine are tried with: each has keys of its own, whose names begin so. */
export type Checks = Readonly<
  Record<string, (engines: EnginesUnderTest, prefix: string) => Promise<void>>
>;

/** A put, as an operation of a transaction. */
export function put(key: string, value: Json): Operation {
  return { type: "put", key, value };
}

import { isInteger, isJsonObject, type Millis } from "../../../base/core/mod.ts";
import { TICKETS_PER_WORKER } from "./limits.ts";

/** The use of one ticket since the worker's previous report. */
export interface Usage {
  readonly id: number;
  readonly calls: number;
  /** The time in handlers. */
  readonly busyMs: Millis;
  /** The same, plus the time for which the calls waited. */
  readonly totalMs: Millis;
  /** For `LatencyHistogram.merge`, which validates it. */
  readonly latency: unknown;
  readonly hasEnded: boolean;
}

/** Reads the `tickets` of a `report`. A malformed number counts as 0. */
export function readUsage(tickets: unknown): Usage[] {
  if (!Array.isArray(tickets)) return [];
  const count = (value: unknown): number => isInteger(value) ? value : 0;
  return tickets.slice(0, TICKETS_PER_WORKER).filter(isJsonObject).map((each) => ({
    id: count(each["id"]),
    calls: count(each["calls"]),
    busyMs: count(each["busyUs"]) / 1_000,
    totalMs: count(each["totalUs"]) / 1_000,
    latency: each["latency"],
    hasEnded: each["ended"] === true,
  }));
}

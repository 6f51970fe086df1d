import { type Millis, type Random, randomBetween } from "../core/mod.ts";

/** The behaviour of the simulated network. */
export interface Conditions {
  /**
   * - `links`: like TCP. Messages keep their order and loss becomes delay; a killed process resets
   *   its connections and refuses new ones.
   * - `datagrams`: messages are independent and can be lost, as in the papers.
   */
  transport: "links" | "datagrams";
  /** The mean one-way latency: each message takes 0.5 to 1.5 times this. */
  latencyMs: Millis;
  /** Extra jitter, uniform from 0 to this. It reorders datagrams. */
  spreadMs: Millis;
  /** The share of transmissions that are lost, 0 to 1. */
  loss: number;
  /** The share of datagrams that arrive twice, 0 to 1; a link never duplicates. */
  duplication: number;
}

/** A local network without loss. */
export const CALM: Readonly<Conditions> = {
  transport: "links",
  latencyMs: 1,
  spreadMs: 0,
  loss: 0,
  duplication: 0,
};

/** How long one transmission takes; `undefined` when it is lost. */
export function transit(random: Random, conditions: Conditions): Millis | undefined {
  const { latencyMs, spreadMs, loss } = conditions;
  if (loss > 0 && random.next() < loss) return undefined;
  const latency = latencyMs * randomBetween(random, 0.5, 1.5);
  return spreadMs > 0 ? latency + randomBetween(random, 0, spreadMs) : latency;
}

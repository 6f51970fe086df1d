import { FRAME_BYTES, LatencyHistogram } from "../../../base/core/mod.ts";
import { LOG_FIELD_CHARACTERS, LOG_LINES_PER_REPORT } from "../limits.ts";
import type { TrafficReport } from "../messages.ts";

/** Where requests without a response are counted: after the five status classes. */
const ABORTED = 5;

/** A program's traffic since the last report, over all of its routes. */
export class Traffic {
  inFlight = 0;
  /** The requests in flight that have no worker. */
  waiting = 0;
  /** The requests that other members have answered, and so have counted. */
  forwarded = 0;
  #statuses = [0, 0, 0, 0, 0, 0];
  #latency = new LatencyHistogram();

  /** Counts a finished request. A status above 599 counts as 5xx, and 0 as aborted. */
  count(status: number, latencyMs: number): void {
    const index = status === 0 ? ABORTED : Math.min(Math.floor(status / 100), 5) - 1;
    this.#statuses[index] = this.#statuses[index] as number + 1;
    this.#latency.add(latencyMs);
  }

  take(program: string): TrafficReport {
    const statuses = this.#statuses;
    const latency = this.#latency;
    this.#statuses = [0, 0, 0, 0, 0, 0];
    this.#latency = new LatencyHistogram();
    const { inFlight, forwarded } = this;
    this.forwarded = 0;
    return {
      program,
      statuses,
      inFlight,
      forwarded,
      latency: latency.toJSON(),
      latencySumMs: latency.sumMs,
    };
  }
}

/** A route's access log and errors since the last report. */
export class AccessLog {
  #lines: string[] = [];
  #dropped = 0;

  get isEmpty(): boolean {
    return this.#lines.length === 0;
  }

  /** Adds a line of `name=value` pairs after a `prefix` of our own, unless the log is full. */
  add(fields: () => Record<string, string | number | undefined>, prefix = ""): void {
    if (this.#lines.length >= LOG_LINES_PER_REPORT) return void this.#dropped++;
    const pairs = Object.entries(fields()).filter(([, value]) => value !== undefined);
    const texts = pairs.map(([name, value]) => `${name}=${escaped(String(value))}`);
    this.#lines.push(prefix + texts.join(" "));
  }

  /** Takes the lines that fit in its part of a report, which `logs` logs share. */
  take(logs: number): string[] {
    // The node reads at most a frame. JSON may double a line, and the statistics need room too.
    let room = FRAME_BYTES / 4 / logs;
    const lines = this.#lines.filter((line) => (room -= line.length) >= 0);
    this.#dropped += this.#lines.length - lines.length;
    if (this.#dropped > 0) lines.push(`dropped=${this.#dropped}`);
    this.#lines = [];
    this.#dropped = 0;
    return lines;
  }
}

/** Percent-encodes what could forge a field or a line, or control a terminal. */
function escaped(value: string): string {
  const encode = (character: string) =>
    `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  return value.slice(0, LOG_FIELD_CHARACTERS).replace(/[^!#-~]/g, encode)
    .slice(0, LOG_FIELD_CHARACTERS);
}

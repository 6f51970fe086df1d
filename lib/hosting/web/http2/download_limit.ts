import { PAYLOAD_BYTES } from "./frames.ts";
import {
  HTTP2_LEAST_FLIGHT_BYTES,
  HTTP2_PROBE_PATIENCE_MS,
  HTTP2_PROBES,
  HTTP2_PROBES_PER_FLIGHT,
  HTTP2_QUEUE_MS,
} from "./limits.ts";

/** A PING that the client has yet to answer, and the state when it was written. */
interface Probe {
  readonly writtenAt: number;
  readonly sentBytes: number;
  readonly flightBytes: number;
  readonly wasEnforced: boolean;
}

/**
 * Limits the bytes of *downloads* (long responses) that are in flight on a congested connection.
 *
 * A short response cannot overtake what the kernel has queued, and Deno cannot shorten that queue.
 * So PINGs (*probes*) between the DATA frames measure it. Once an answer is late, the limit is what
 * the network delivers in two round trips and `HTTP2_QUEUE_MS`, which leaves room to speed up.
 */
export class DownloadLimit {
  readonly #now: () => number;
  readonly #openedAt: number;
  /** Oldest first, which is the order of their answers. */
  readonly #probes: Probe[] = [];
  #sentBytes = 0;
  /** `#sentBytes` at the last probe that was written, and at the last that was answered. */
  #probedBytes = 0;
  #confirmedBytes = 0;
  #limitBytes = HTTP2_LEAST_FLIGHT_BYTES;
  /** Whether an answer has ever been late. Until then, the limit only spaces the probes. */
  #isEnforced = false;
  /** The estimated round-trip time when none of our data is queued. */
  #roundTripMs = Infinity;

  /** `now` returns milliseconds. */
  constructor(now: () => number) {
    this.#now = now;
    this.#openedAt = now();
  }

  /** Whether downloads must wait. That ends with a probe's answer, or when it is overdue. */
  get isReached(): boolean {
    if (!this.#isEnforced || this.#flightBytes < this.#limitBytes) return false;
    const oldest = this.#probes[0];
    return oldest !== undefined && this.#now() - oldest.writtenAt < HTTP2_PROBE_PATIENCE_MS;
  }

  get #flightBytes(): number {
    return this.#sentBytes - this.#confirmedBytes;
  }

  countSent(bytes: number): void {
    this.#sentBytes += bytes;
  }

  /** Begins a probe if one is due. After true, the caller must write a PING. */
  beginProbe(): boolean {
    const sentBytes = this.#sentBytes;
    const isDue = sentBytes - this.#probedBytes >= this.#limitBytes / HTTP2_PROBES_PER_FLIGHT;
    if (!isDue || this.#probes.length === HTTP2_PROBES) return false;
    this.#probedBytes = sentBytes;
    this.#probes.push({
      writtenAt: this.#now(),
      sentBytes,
      flightBytes: this.#flightBytes,
      wasEnforced: this.#isEnforced,
    });
    return true;
  }

  /** Our SETTINGS were the first output, so their answer has waited in no queue of ours. */
  receiveSettingsAck(): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, this.#now() - this.#openedAt);
  }

  receivePingAck(): void {
    const probe = this.#probes.shift();
    if (probe === undefined) return;
    this.#confirmedBytes = probe.sentBytes;
    this.#adjust(probe, this.#now() - probe.writtenAt);
  }

  /** Adjusts the limit, given that the network has delivered `flightBytes` in `ms`. */
  #adjust({ flightBytes, wasEnforced }: Probe, ms: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, ms);
    const targetMs = 2 * this.#roundTripMs + HTTP2_QUEUE_MS;
    const fittingBytes = flightBytes * targetMs / Math.max(ms, 1);
    if (ms <= targetMs) {
      // On time. The worker may have been the bottleneck, so this never lowers the limit.
      this.#limitBytes = Math.max(this.#limitBytes, fittingBytes);
      return;
    }
    // Late even at the lowest limit means that other traffic causes the delay. Take it as the new
    // round-trip time, since backing off further would starve the download.
    const wasLeast = wasEnforced && flightBytes < HTTP2_LEAST_FLIGHT_BYTES + PAYLOAD_BYTES;
    if (wasLeast) this.#roundTripMs = ms;
    this.#isEnforced = true;
    this.#limitBytes = Math.max(fittingBytes, HTTP2_LEAST_FLIGHT_BYTES);
  }
}

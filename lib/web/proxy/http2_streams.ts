import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  HTTP2_ASSURED_STREAMS,
  HTTP2_COLLECTION_PERCENT,
  HTTP2_DISCARDED_STREAMS,
} from "../limits.ts";

/** Bounds the HTTP/2 streams of all clients together: the open ones, and the remains of others. */
export class Http2Streams {
  /** Streams that were reset or refused since the last garbage collection. */
  discarded = 0;
  readonly #capacity: () => number;
  #open = 0;
  #collect: (() => void) | undefined;
  #collectAt = 0;

  /** A stream needs a connection to a worker, so `capacity` is the limit on connections. */
  constructor(capacity: () => number) {
    this.#capacity = capacity;
  }

  /**
   * Takes a place for a connection that has `own` streams. Half of the places are kept from those
   * that have many, and a first stream always fits.
   */
  reserve(own: number): boolean {
    const limit = this.#capacity() / (own < HTTP2_ASSURED_STREAMS ? 1 : 2);
    if (own > 0 && this.#open >= limit) return false;
    this.#open++;
    return true;
  }

  release(): void {
    this.#open--;
  }

  /**
   * Deno frees a discarded stream's headers only in a full garbage collection, and V8 does not know
   * their size. A flood of compressed headers would take gigabytes before V8 saw a need for one.
   */
  sweep(): void {
    const startedAt = performance.now();
    if (this.discarded < HTTP2_DISCARDED_STREAMS || startedAt < this.#collectAt) return;
    this.discarded = 0;
    (this.#collect ??= findCollector())();
    this.#collectAt = startedAt + (performance.now() - startedAt) * 100 / HTTP2_COLLECTION_PERCENT;
  }
}

/** V8's `gc`, or a function that does nothing if the runtime does not expose it. */
function findCollector(): () => void {
  try {
    setFlagsFromString("--expose-gc");
    return runInNewContext("gc");
  } catch {
    return () => {};
  }
}

import type { Metric } from "../core/mod.ts";
import type { Pipe } from "./pipe.ts";

const DIRECTIONS = ["input", "output"] as const;

/** Counts the streams that a node opens, relays or serves, at no cost per chunk. */
export class StreamCounts {
  readonly #open = new Set<Pipe>();
  readonly #closed = { input: { chunks: 0, sent: 0 }, output: { chunks: 0, sent: 0 } };

  /** Counts a stream, once however often it is added. */
  add(pipe: Pipe): void {
    if (this.#open.has(pipe)) return;
    this.#open.add(pipe);
    pipe.onClose(() => {
      this.#open.delete(pipe);
      for (const direction of DIRECTIONS) {
        this.#closed[direction].chunks += pipe[direction].chunks;
        this.#closed[direction].sent += pipe[direction].sent;
      }
    });
  }

  /** Open streams, and the traffic of all. */
  *metrics(): Iterable<Metric> {
    const open = [...this.#open];
    const blocked = open.filter(({ input, output }) => input.isFull || output.isFull).length;
    yield ["muster_streams", open.length - blocked, { state: "flowing" }];
    yield ["muster_streams", blocked, { state: "blocked" }];
    for (const direction of DIRECTIONS) {
      const total = (field: "chunks" | "sent") =>
        open.reduce((sum, pipe) => sum + pipe[direction][field], this.#closed[direction][field]);
      yield ["muster_stream_chunks_total", total("chunks"), { direction }];
      yield ["muster_stream_bytes_total", total("sent"), { direction }];
    }
  }
}

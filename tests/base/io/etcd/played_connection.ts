import { EventEmitter } from "node:events";
import { constants } from "node:http2";
import type { EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import type { Connection } from "../../../../lib/base/io/etcd/connection.ts";

/** A connection to an etcd, with one stream of HTTP/2, whose other side the test plays. */
export class PlayedConnection {
  /** What was done with it, in order; taken by `told`. */
  readonly #done: string[] = [];
  /** The messages that were written, by their last bytes, and `end`. */
  readonly written: (number | "end" | undefined)[] = [];
  /** Why it broke. */
  error: EtcdError | undefined;
  readonly #stream = Object.assign(new EventEmitter(), {
    write: (bytes: Uint8Array) => void this.written.push(bytes.at(-1)),
    end: (bytes: Uint8Array) => void this.written.push(bytes.at(-1), "end"),
    close: () => this.note("cancel"),
    writableLength: 0,
    rstCode: constants.NGHTTP2_NO_ERROR as number,
  });

  /** Keeps something that was told to somebody. */
  note(what: string): void {
    this.#done.push(what);
  }

  /** What was done, or told, since this was asked last. */
  told(): string[] {
    return this.#done.splice(0);
  }

  /** The other side says something; gives what follows from it at once. */
  says(event: string, value?: unknown): string[] {
    this.#stream.emit(event, value);
    return this.told();
  }

  /** The stream was ended out of order. */
  reset(): void {
    this.#stream.rstCode = constants.NGHTTP2_INTERNAL_ERROR;
  }

  /** As the program knows it. */
  get connection(): Connection {
    const own = {
      request: (path: string, headers: object) => {
        this.note(`${path} ${Object.keys(headers)}`);
        return this.#stream;
      },
      hear: () => this.note("hear"),
      expectAnswer: () => this.note("expect"),
      watchOver: () => {},
    };
    return Object.defineProperty(own, "error", { get: () => this.error }) as unknown as Connection;
  }
}

import { Buffer } from "node:buffer";
import {
  GZIP_BUSY_PIECES,
  GZIP_LEVEL,
  GZIP_LONG_SLOTS,
  GZIP_SLOT_BYTES,
  GZIP_SLOTS,
  GZIP_THREAD_FILES,
  GZIP_THREADS,
  GZIP_UNPACED_BYTES,
} from "./limits.ts";
import { Turns } from "./turns.ts";

/**
 * What a thread runs, as a string because the proxy may not read its own files. It gets the shared
 * memory first. Then it replaces each piece there with its blocks, and replies with their length, or
 * with the message of an error.
 */
const SOURCE = `
  import { constants, deflateRawSync } from "node:zlib";
  // After this kind of flush, the blocks of any other piece can follow.
  const options = { level: ${GZIP_LEVEL}, finishFlush: constants.Z_SYNC_FLUSH };
  self.onmessage = ({ data: memory }) => {
    self.onmessage = ({ data: [start, end] }) => {
      try {
        const blocks = deflateRawSync(memory.subarray(start, end), options);
        memory.subarray(start, start + ${GZIP_SLOT_BYTES}).set(blocks);
        self.postMessage(blocks.length);
      } catch (error) {
        self.postMessage(String(error));
      }
    };
  };`;

/** Gets a piece's DEFLATE blocks, or nothing if its thread has failed. */
export type Deflated = (blocks: Uint8Array | undefined) => void;

interface Thread {
  readonly worker: Worker;
  /** In the order of its replies, each with the start of its slot. */
  readonly jobs: { readonly start: number; readonly done: Deflated }[];
}

/**
 * Compresses pieces of bodies beside the event loop. Deno runs even the asynchronous functions of
 * `node:zlib` on the thread that calls them, where every visitor would wait for them.
 */
export class GzipThreads {
  /** For the pieces of long bodies. */
  readonly turns: Turns = new Turns(() => this.#threads.some(isBusy));
  /** The bodies that have bytes to compress, and a client that has room for them. */
  readonly backlog: Set<unknown> = new Set();
  readonly #warn: (message: string) => void;
  /** Memory shared with the threads, with a slot for each piece. Reusing slots avoids garbage. */
  readonly #memory: Uint8Array;
  /** The offsets of the free slots. It is a stack, so most slots are never touched or paged in. */
  readonly #free: number[];
  #threads: Thread[] = [];
  #hasFailed = false;

  constructor(warn: (message: string) => void, slots: number = GZIP_SLOTS) {
    this.#warn = warn;
    this.#memory = new Uint8Array(new SharedArrayBuffer(slots * GZIP_SLOT_BYTES));
    this.#free = Array.from({ length: slots }, (_, slot) => slot * GZIP_SLOT_BYTES);
  }

  /**
   * Whether a new response should stay plain, instead of waiting and taking memory.
   * `bodyBytes` is its declared length, or `Infinity`.
   */
  isSaturatedFor(bodyBytes: number): boolean {
    const places = bodyBytes <= GZIP_UNPACED_BYTES ? GZIP_SLOTS : GZIP_LONG_SLOTS;
    return this.backlog.size >= places || this.#free.length === 0;
  }

  /**
   * Starts the threads, unless they run or have failed. Deno aborts the process if a new thread gets
   * no file descriptor, so it also waits while visitors have them all.
   */
  start(): void {
    while (this.#threads.length < GZIP_THREADS && !this.#hasFailed && hasSpareFiles()) {
      this.#startThread();
    }
  }

  /**
   * Turns the parts of a piece, at most `GZIP_PIECE_BYTES` in all, into DEFLATE blocks (RFC 1951)
   * that refer to no other piece. Without a slot or a thread, the blocks hold the bytes as they are.
   * `done` is never called synchronously.
   */
  deflate(parts: readonly Uint8Array[], done: Deflated): void {
    this.start();
    const start = this.#threads.length > 0 ? this.#free.pop() : undefined;
    if (start === undefined) return queueMicrotask(() => done(storedBlock(parts)));
    let end = start;
    for (const part of parts) {
      this.#memory.set(part, end);
      end += part.length;
    }
    const thread = this.#threads.reduce((a, b) => b.jobs.length < a.jobs.length ? b : a);
    thread.jobs.push({ start, done });
    thread.worker.postMessage([start, end]);
  }

  /** Ends the threads that have no piece. A later piece starts them again. */
  stop(): void {
    for (const { worker, jobs } of this.#threads) if (jobs.length === 0) worker.terminate();
    this.#threads = this.#threads.filter(({ jobs }) => jobs.length > 0);
  }

  /** Turns compression off. No slot is reused, because an ending thread may still write to it. */
  #fail(reason: string): void {
    if (this.#hasFailed) return;
    this.#warn(`a thread failed, so responses are no longer compressed: ${reason}`);
    this.#hasFailed = true;
    this.#free.length = 0;
    for (const { worker, jobs } of this.#threads.splice(0)) {
      worker.terminate();
      for (const { done } of jobs.splice(0)) done(undefined);
    }
  }

  #startThread(): void {
    const url = `data:text/javascript,${encodeURIComponent(SOURCE)}`;
    const thread: Thread = { worker: new Worker(url, { type: "module" }), jobs: [] };
    thread.worker.postMessage(this.#memory);
    thread.worker.onmessage = ({ data: length }) => {
      if (typeof length === "string") return this.#fail(length);
      const job = thread.jobs.shift();
      if (job === undefined) return;
      this.#free.push(job.start);
      job.done(this.#memory.slice(job.start, job.start + length));
    };
    thread.worker.onerror = (event) => {
      event.preventDefault();
      this.#fail(event.message);
    };
    this.#threads.push(thread);
  }
}

/** Whether a thread's file descriptors are free. It opens sockets, since it may read no file. */
function hasSpareFiles(): boolean {
  using sockets = new DisposableStack();
  try {
    for (let count = 0; count < GZIP_THREAD_FILES; count++) {
      sockets.use(Deno.listen({ hostname: "127.0.0.1", port: 0 }));
    }
    return true;
  } catch (error) {
    return (error as { code?: string }).code !== "EMFILE";
  }
}

function isBusy({ jobs }: Thread): boolean {
  return jobs.length >= GZIP_BUSY_PIECES;
}

/** A block without compression (RFC 1951, 3.2.4). */
function storedBlock(parts: readonly Uint8Array[]): Uint8Array {
  const block = Buffer.concat([new Uint8Array(5), ...parts]);
  const length = block.length - 5;
  block.writeUInt16LE(length, 1);
  block.writeUInt16LE(length ^ 0xffff, 3);
  return block;
}

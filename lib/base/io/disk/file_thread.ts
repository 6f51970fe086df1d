import { Buffer } from "node:buffer";
import type { BulkFiles, FileSource } from "../../core/mod.ts";

/** Calls that are batched while the thread is busy, and then sent so that it never runs dry. */
const BATCH_CALLS = 32;

/** The thread's code. It answers each array of calls with an array of outcomes. */
const WORKER_SOURCE = `
import { hash } from "node:crypto";
let buffer = new Uint8Array();
const operations = {
  start() {},
  create: (path, mode, bytes) => Deno.writeFileSync(path, bytes, { createNew: true, mode }),
  rename: Deno.renameSync,
  copy(path, mode, source, size, sha256) {
    if (buffer.length <= size) buffer = new Uint8Array(size + 1);
    const file = Deno.openSync(source);
    let bytes;
    try {
      bytes = buffer.subarray(0, file.readSync(buffer) ?? 0);
    } finally {
      file.close();
    }
    if (bytes.length !== size || hash("sha256", bytes) !== sha256) throw new Error("It differs");
    operations.create(path, mode, bytes);
  },
};
onmessage = ({ data }) => postMessage(data.map(([name, ...args]) => {
  try {
    operations[name](...args);
  } catch ({ name, message, code }) {
    return { name, message, code };
  }
}));`;

type Call = readonly [operation: "start" | "create" | "copy" | "rename", ...args: unknown[]];

/** The fields of a call's error, if it has failed. */
type Outcome = object | undefined;

/**
 * Runs operations on small files in batches, on one thread. The runtime hands each of its own
 * asynchronous calls to a thread, which costs several times as much as the call itself.
 */
export class FileThread implements BulkFiles {
  readonly #worker = new Worker(`data:text/javascript,${encodeURIComponent(WORKER_SOURCE)}`, {
    type: "module",
  });
  readonly #unsent: Call[] = [];
  /** One for each call without an outcome, sent or not, in order. */
  readonly #waiting: ((outcome: Outcome) => void)[] = [];
  #failure: Outcome;

  private constructor() {
    this.#worker.onmessage = ({ data }: MessageEvent<Outcome[]>) => {
      for (const outcome of data) this.#waiting.shift()?.(outcome);
      this.#send();
    };
    this.#worker.onerror = (event) => {
      event.preventDefault();
      this.#failure = { message: event.message };
      for (const settle of this.#waiting.splice(0)) settle(this.#failure);
    };
  }

  /** Resolves to `undefined` if the runtime cannot start a thread. */
  static async start(): Promise<FileThread | undefined> {
    let thread: FileThread | undefined;
    try {
      thread = new FileThread();
      await thread.#call("start");
      return thread;
    } catch {
      thread?.[Symbol.dispose]();
      return undefined;
    }
  }

  async create(path: string, mode: number, contents: AsyncIterable<Uint8Array>): Promise<void> {
    const pieces: Uint8Array[] = [];
    for await (const piece of contents) pieces.push(new Uint8Array(piece));
    await this.#call("create", path, mode, pieces.length === 1 ? pieces[0] : Buffer.concat(pieces));
  }

  copy(path: string, mode: number, source: FileSource): Promise<void> {
    return this.#call("copy", path, mode, source.path, source.size, source.sha256);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#call("rename", from, to);
  }

  [Symbol.dispose](): void {
    this.#worker.terminate();
  }

  #call(...call: Call): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (error: Outcome) =>
        error === undefined ? resolve() : reject(Object.assign(new Error(), error));
      if (this.#failure !== undefined) return settle(this.#failure);
      this.#waiting.push(settle);
      this.#unsent.push(call);
      this.#send();
    });
  }

  #send(): void {
    const { length } = this.#unsent;
    const isIdle = length === this.#waiting.length;
    if (length >= (isIdle ? 1 : BATCH_CALLS)) this.#worker.postMessage(this.#unsent.splice(0));
  }
}

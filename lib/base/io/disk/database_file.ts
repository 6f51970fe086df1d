import type { Syncable } from "./synced_file.ts";

/**
 * The worker thread's code. It replies with the sync's error message, or `null` on success. It
 * throws if it cannot open the file that SQLite has open.
 */
const WORKER_SOURCE = `
let file;
onmessage = ({ data: { path, inode } }) => {
  file ??= Deno.openSync(path, { read: true, write: true });
  if (file.statSync().ino !== inode) throw new Error("The file was replaced");
  try {
    file.syncDataSync();
    postMessage(null);
  } catch (error) {
    postMessage(error.message);
  }
};`;

/**
 * Syncs the file of an open SQLite database.
 *
 * Closing any descriptor of that file releases SQLite's POSIX lock, and each of Deno's
 * asynchronous syncs duplicates the descriptor and then closes the duplicate. So background syncs
 * run in a worker thread, which starts on first use and keeps its descriptor open.
 */
export class DatabaseFile implements Syncable {
  readonly #path: string;
  readonly #file: Deno.FsFile;
  #worker: Worker | undefined;
  #hasWorkerFailed = false;
  /** The last sync that was queued. The worker handles one request at a time. */
  #request: Promise<void> = Promise.resolve();

  constructor(path: string) {
    this.#path = path;
    this.#file = Deno.openSync(path, { read: true, write: true });
  }

  sync(): void {
    this.#file.syncDataSync();
  }

  syncInBackground(): Promise<void> {
    return this.#request = this.#request.then(() => this.#syncInWorker());
  }

  /** Call this only after the database is closed, since it releases SQLite's lock. */
  close(): void {
    this.#worker?.terminate();
    this.#file.close();
  }

  /** Falls back to a blocking sync if the worker cannot run. */
  async #syncInWorker(): Promise<void> {
    if (!this.#hasWorkerFailed) {
      const failure = await this.#askWorker().catch(() => void (this.#hasWorkerFailed = true));
      if (typeof failure === "string") throw new Error(failure);
    }
    if (this.#hasWorkerFailed) this.sync();
  }

  #askWorker(): Promise<string | null> {
    return new Promise((resolve, reject) => {
      const inode = this.#file.statSync().ino;
      const url = `data:text/javascript,${encodeURIComponent(WORKER_SOURCE)}`;
      this.#worker ??= new Worker(url, { type: "module" });
      this.#worker.onmessage = ({ data }) => resolve(data);
      this.#worker.onerror = (event) => {
        event.preventDefault();
        reject(new Error(event.message));
      };
      this.#worker.postMessage({ path: this.#path, inode });
    });
  }
}

import {
  ETCD_CODES,
  EtcdError,
  type EtcdStream,
  type EtcdWatchRequest,
  type EtcdWatchResponse,
} from "../../../base/etcd_protocol/mod.ts";
import { backoffMs, type Clock, type Millis, type Timer } from "../../../base/core/mod.ts";
import { STREAM_LONGEST_RETRY_MS, STREAM_PROBE_MS, STREAM_RETRY_MS, TRY_MS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";

/** A watch on the stream. */
export interface EtcdWatcher {
  readonly range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array };
  /** The revision to start from on each new stream. */
  readonly nextRevision: number;
  /** The watch restarts on a new stream. */
  restart(): void;
  /** Receives a response of this watch. */
  hear(response: EtcdWatchResponse): void;
  /** etcd is unreachable or unresponsive. */
  silent(error: unknown): void;
  /** etcd refused the watch and ended it. */
  refused(error: EtcdError): void;
}

/**
 * Multiplexes a node's watches over one stream. If it breaks or stops responding, a new one is
 * opened and each watch resumes.
 *
 * etcd takes the ids that we propose and confirms watches in order. Its grpc-proxy assigns its own
 * ids, from 0, and confirms in any order. So watches are created one at a time, unless the last
 * confirmation had our id.
 */
export class WatchStream {
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  /** By our own id, which outlives a stream. */
  readonly #watchers = new Map<number, EtcdWatcher>();
  #stream: EtcdStream<EtcdWatchRequest> | undefined;
  /** Watches requested but not yet confirmed, in order. */
  #beginning: number[] = [];
  /** Watches that wait for their turn to be created. */
  readonly #unsent = new Set<number>();
  /** Our id by the server's, for confirmed watches, and the reverse. */
  readonly #ownIds = new Map<number, number>();
  readonly #serverIds = new Map<number, number>();
  #takesOurIds = false;
  #lastId = 0;
  /** The highest watch id when the stream was opened. */
  #lastAtOpening = 0;
  #failures = 0;
  /** The timer for reconnecting or probing. */
  #timer: Timer | undefined;
  /** When the last message arrived; `undefined` while awaiting a reply, or without a stream. */
  #heardAt: Millis | undefined;
  #isStopped = false;

  constructor(requests: EtcdRequests, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
  }

  get size(): number {
    return this.#watchers.size;
  }

  /** Adds a watch, and returns the function that removes it. */
  add(watcher: EtcdWatcher): () => void {
    const id = ++this.#lastId;
    this.#watchers.set(id, watcher);
    this.#unsent.add(id);
    if (this.#stream !== undefined) this.#createNext();
    else if (this.#timer === undefined) this.#open();
    return () => this.#remove(id);
  }

  /** Ends all watches and wakes their readers. */
  stop(): void {
    this.#isStopped = true;
    const watchers = [...this.#watchers.values()];
    this.#watchers.clear();
    this.#close();
    for (const watcher of watchers) watcher.silent(new Error("the node has stopped watching"));
  }

  #open(): void {
    this.#timer = undefined;
    if (this.#isStopped || this.#watchers.size === 0) return;
    const stream = this.#requests.client.open("watch", {
      onMessage: (message) => {
        if (this.#stream === stream) this.#hear(message);
      },
      onEnd: (error) => {
        if (this.#stream === stream) this.#lose(error);
      },
    });
    this.#stream = stream;
    this.#beginning = [];
    this.#lastAtOpening = this.#lastId;
    this.#takesOurIds = false;
    for (const ids of [this.#unsent, this.#ownIds, this.#serverIds]) ids.clear();
    for (const id of this.#watchers.keys()) this.#unsent.add(id);
    this.#createNext();
    this.#awaitAnswer();
  }

  #createNext(): void {
    for (const id of this.#unsent) {
      if (this.#beginning.length > 0 && !this.#takesOurIds) return;
      this.#unsent.delete(id);
      const watcher = this.#watchers.get(id);
      if (watcher !== undefined) this.#create(id, watcher);
    }
  }

  /** Matches a `created` reply with its request, and returns our id of the watch. */
  #confirm({ watchId, canceled }: EtcdWatchResponse): number | undefined {
    const id = this.#beginning.shift();
    if (id !== undefined && !canceled) {
      this.#takesOurIds = watchId === id;
      this.#ownIds.set(watchId, id);
      this.#serverIds.set(id, watchId);
      if (!this.#watchers.has(id)) this.#cancel(id);
    }
    this.#createNext();
    return id;
  }

  /** Ends a watch on the server. One that is not confirmed yet is ended by `#confirm`. */
  #cancel(id: number): void {
    const watchId = this.#serverIds.get(id);
    if (watchId === undefined) return;
    this.#serverIds.delete(id);
    this.#ownIds.delete(watchId);
    this.#stream?.send({ cancelRequest: { watchId } });
  }

  #create(watchId: number, watcher: EtcdWatcher): void {
    watcher.restart();
    const { range, nextRevision: startRevision } = watcher;
    const about = { ...range, startRevision, watchId, progressNotify: true, fragment: true };
    this.#stream?.send({ createRequest: about });
    this.#beginning.push(watchId);
  }

  #hear(message: EtcdWatchResponse): void {
    this.#failures = 0;
    this.#probeLater();
    try {
      this.#requests.checkHeader(message.header, 0);
    } catch {
      // `checkHeader` has already failed the engine.
      return this.stop();
    }
    const id = message.created ? this.#confirm(message) : this.#ownIds.get(message.watchId);
    if (id === undefined) return;
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    if (!message.canceled) return watcher.hear(message);
    // etcd authorizes each watch with the stream's token, which may have expired since.
    if (message.compactRevision === 0 && id > this.#lastAtOpening) return this.#renew();
    this.#watchers.delete(id);
    this.#cancel(id);
    // Only a compaction is passed on as a response. Any other cancellation is a refusal.
    if (message.compactRevision > 0) watcher.hear(message);
    else watcher.refused(refusalIn(message));
  }

  #remove(id: number): void {
    if (!this.#watchers.delete(id)) return;
    this.#unsent.delete(id);
    if (this.#watchers.size === 0) this.#close();
    else this.#cancel(id);
  }

  /**
   * Schedules a probe for when the stream is idle. Thousands of messages may arrive per second, so
   * they update `#heardAt` instead of resetting the timer.
   */
  #probeLater(): void {
    const isSet = this.#heardAt !== undefined;
    this.#heardAt = this.#clock.now();
    if (isSet) return;
    this.#timer?.cancel();
    this.#probeIn(STREAM_PROBE_MS);
  }

  #probeIn(delay: Millis): void {
    this.#timer = this.#clock.setTimer(delay, () => {
      const leftMs = (this.#heardAt ?? 0) + STREAM_PROBE_MS - this.#clock.now();
      if (leftMs > 0) return this.#probeIn(leftMs);
      this.#probe();
    });
  }

  /**
   * Creates and cancels a dummy watch, which always gets a reply. Newer etcd versions ignore a
   * progress request if nothing was written since the watches began.
   */
  #probe(): void {
    const [watcher] = this.#watchers.values();
    if (watcher === undefined) return this.#close();
    if (this.#beginning.length > 0) return this.#awaitAnswer();
    const watchId = ++this.#lastId;
    this.#beginning.push(watchId);
    // Use a key that the user is allowed to read.
    this.#stream?.send({ createRequest: { key: watcher.range.key, watchId } });
    this.#awaitAnswer();
  }

  #awaitAnswer(): void {
    this.#heardAt = undefined;
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(TRY_MS, () => {
      this.#stream?.close();
      this.#lose(new Error("etcd has not answered a watch"));
    });
  }

  #lose(error: unknown): void {
    this.#stream = undefined;
    this.#heardAt = undefined;
    this.#timer?.cancel();
    const pauseMs = backoffMs(STREAM_RETRY_MS, STREAM_LONGEST_RETRY_MS, this.#failures++);
    this.#timer = this.#clock.setTimer(pauseMs, () => this.#open());
    const watchers = [...this.#watchers.values()];
    if (error instanceof EtcdError && error.answerBytes !== undefined) {
      // A new stream would get the same oversized reply, and we cannot tell whose it is.
      this.#watchers.clear();
      for (const watcher of watchers) watcher.refused(error);
    } else for (const watcher of watchers) watcher.silent(error);
  }

  /** Restarts all watches on a stream with a new token. */
  #renew(): void {
    this.#close();
    this.#open();
  }

  #close(): void {
    this.#heardAt = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#stream?.close();
    this.#stream = undefined;
  }
}

/** Converts a cancel reason, usually missing read permission, to an error. */
function refusalIn({ cancelReason }: EtcdWatchResponse): EtcdError {
  const isDenied = cancelReason.includes("permission denied");
  const code = isDenied ? ETCD_CODES.PERMISSION_DENIED : ETCD_CODES.INVALID_ARGUMENT;
  return new EtcdError(code, cancelReason);
}

import {
  ETCD_CODES,
  EtcdError,
  type EtcdStream,
  type EtcdWatchRequest,
  type EtcdWatchResponse,
} from "../protocol/mod.ts";
import type { Clock, Millis, Timer } from "../../core/mod.ts";
import { STREAM_LONGEST_RETRY_MS, STREAM_PROBE_MS, STREAM_RETRY_MS, TRY_MS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";

/** What follows keys over the stream. */
export interface EtcdWatcher {
  /** Which keys. */
  readonly range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array };
  /** From which revision on, whenever a stream is opened. */
  readonly nextRevision: number;
  /** The watch begins anew, over another stream. */
  restart(): void;
  /** Takes what etcd says of it. */
  hear(response: EtcdWatchResponse): void;
  /** etcd cannot be reached, or has not answered. */
  silent(error: unknown): void;
  /** etcd will not have this watch, and ended it. */
  refused(error: EtcdError): void;
}

/**
 * All watches of a node, over one stream of etcd. When it breaks, or is silent when it should not
 * be, another one is opened, and each watch goes on from where it was.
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
  /** The watches that the stream has not begun yet, in the order in which it was asked. */
  #beginning: number[] = [];
  /** Watches that wait for their turn to be created. */
  readonly #unsent = new Set<number>();
  /** Our id by the server's, for confirmed watches, and the reverse. */
  readonly #ownIds = new Map<number, number>();
  readonly #serverIds = new Map<number, number>();
  #takesOurIds = false;
  #lastId = 0;
  /** The last of the watches that were there when the stream was opened. */
  #lastAtOpening = 0;
  #pauseMs: Millis = STREAM_RETRY_MS;
  /** Opens the next stream, or finds out whether this one is alive. */
  #timer: Timer | undefined;
  /** When something came last; `undefined` while an answer is awaited, or there is no stream. */
  #heardAt: Millis | undefined;
  #isStopped = false;

  /** Opens nothing before there is a watch. */
  constructor(requests: EtcdRequests, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
  }

  /** How many watches there are. */
  get size(): number {
    return this.#watchers.size;
  }

  /** Begins a watch; the returned function ends it. */
  add(watcher: EtcdWatcher): () => void {
    const id = ++this.#lastId;
    this.#watchers.set(id, watcher);
    this.#unsent.add(id);
    if (this.#stream !== undefined) this.#createNext();
    else if (this.#timer === undefined) this.#open();
    return () => this.#remove(id);
  }

  /** Ends all of them, and tells those that wait for their news. */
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
    this.#pauseMs = STREAM_RETRY_MS;
    this.#probeLater();
    try {
      this.#requests.heed(message.header, 0);
    } catch {
      // The engine is told of it, and ends.
      return this.stop();
    }
    const id = message.created ? this.#confirm(message) : this.#ownIds.get(message.watchId);
    if (id === undefined) return;
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    if (!message.canceled) return watcher.hear(message);
    // etcd judges each watch by the token that the stream was opened with, and that runs out.
    if (message.compactRevision === 0 && id > this.#lastAtOpening) return this.#renew();
    this.#watchers.delete(id);
    this.#cancel(id);
    // What etcd ends for another reason than its history says nothing of the changes.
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
   * A stream on which nothing happens is asked now and then whether it is alive. A message sets no
   * timer, since thousands may come in a second: the one that is set looks when the last came.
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
   * Begins a watch that nobody needs, and ends it: that is always answered. A request for progress
   * is not, by newer versions of etcd, while nothing has been written since the watches began.
   */
  #probe(): void {
    const [watcher] = this.#watchers.values();
    if (watcher === undefined) return this.#close();
    if (this.#beginning.length > 0) return this.#awaitAnswer();
    const watchId = ++this.#lastId;
    this.#beginning.push(watchId);
    // The user may read that key.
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
    this.#timer = this.#clock.setTimer(this.#pauseMs, () => this.#open());
    this.#pauseMs = Math.min(2 * this.#pauseMs, STREAM_LONGEST_RETRY_MS);
    const watchers = [...this.#watchers.values()];
    if (error instanceof EtcdError && error.answerBytes !== undefined) {
      // A new stream would get the same oversized reply, and we cannot tell whose it is.
      this.#watchers.clear();
      for (const watcher of watchers) watcher.refused(error);
    } else for (const watcher of watchers) watcher.silent(error);
  }

  /** Begins all watches anew, over a stream with a new token. */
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

/** Why a watch was ended: it comes as text, and most often the user may not read those keys. */
function refusalIn({ cancelReason }: EtcdWatchResponse): EtcdError {
  const isDenied = cancelReason.includes("permission denied");
  const code = isDenied ? ETCD_CODES.PERMISSION_DENIED : ETCD_CODES.INVALID_ARGUMENT;
  return new EtcdError(code, cancelReason);
}

import type { EtcdError } from "../protocol/mod.ts";
import {
  type Clock,
  isInteger,
  LEADER_WAIT_MS,
  type Millis,
  onAbort,
  type Timer,
  WATCH_POLL_MS,
} from "../../core/mod.ts";
import {
  type CallerDeadline,
  errorOf,
  type WatchOutcome,
  type WatchRequest,
} from "../../state/access/mod.ts";
import { CommandError, type Selector } from "../../state/store/mod.ts";
import { noAnswer, refusalOf } from "./errors.ts";
import type { KeyNames } from "./key_names.ts";
import { ETCD_WATCHES, WATCH_LINGER_MS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import { WatchFeed } from "./watch_feed.ts";
import type { EtcdWatcher, WatchStream } from "./watch_stream.ts";

/** A watch of etcd that outlives the question that it was made for. */
class Follower implements EtcdWatcher {
  readonly feed: WatchFeed;
  /** Called when there may be something to tell. */
  wake: (() => void) | undefined;
  /** Since when etcd has not answered; `undefined`: it does. */
  silentSince: Millis | undefined;
  lastError: unknown;
  /** Why etcd will not have it. */
  refusal: EtcdError | undefined;
  /** Since when nobody asks; `undefined`: somebody does. */
  idleSince: Millis | undefined;
  /** Looks whether it is to be forgotten. */
  linger: Timer | undefined;
  readonly #clock: Clock;
  readonly #stream: WatchStream;
  #end: (() => void) | undefined;

  constructor(feed: WatchFeed, clock: Clock, stream: WatchStream) {
    this.feed = feed;
    this.#clock = clock;
    this.#stream = stream;
    this.follow();
  }

  get range(): WatchFeed["range"] {
    return this.feed.range;
  }

  get nextRevision(): number {
    return this.feed.nextRevision;
  }

  restart(): void {
    this.feed.restart();
  }

  hear(response: Parameters<EtcdWatcher["hear"]>[0]): void {
    this.silentSince = undefined;
    this.feed.hear(response);
    if (this.feed.isFull) this.#leave();
    if (this.feed.isReady) this.wake?.();
  }

  silent(error: unknown): void {
    this.silentSince ??= this.#clock.now();
    this.lastError = error;
    this.wake?.();
  }

  refused(error: EtcdError): void {
    this.refusal = error;
    this.wake?.();
  }

  /** Goes on, if too much had come at once. */
  follow(): void {
    if (!this.feed.isFull) this.#end ??= this.#stream.add(this);
  }

  end(): void {
    this.linger?.cancel();
    this.linger = undefined;
    this.#leave();
  }

  /** etcd no longer tells it. */
  #leave(): void {
    this.#end?.();
    this.#end = undefined;
  }
}

/**
 * Answers questions for changes from watches of etcd.
 *
 * A question is asked again as soon as it is answered. So its watch stays for a while, and a caller
 * that asks from where the answer ended goes on with it.
 */
export class EtcdWatches {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  readonly #stream: WatchStream;
  /** Those that nobody asks at the moment, by what a question has to say to go on with them. */
  readonly #idle = new Map<string, Follower[]>();
  #isStopped = false;

  /** Watches nothing yet. */
  constructor(names: KeyNames, requests: EtcdRequests, clock: Clock, stream: WatchStream) {
    this.#names = names;
    this.#requests = requests;
    this.#clock = clock;
    this.#stream = stream;
  }

  /**
   * Answers as soon as there are changes, or without any when the time is over. The question was
   * checked before.
   *
   * @throws {ClusterError} `NO_QUORUM` when etcd has been silent for long, `CANCELLED`.
   */
  async answer(
    question: WatchRequest & { fromRevision: number },
    caller: CallerDeadline,
  ): Promise<WatchOutcome> {
    const { fromRevision, skip = 0, waitMs } = question;
    const selector: Selector = question.key === undefined
      ? { prefix: question.prefix }
      : { key: question.key };
    const follower = this.#resume(selector, fromRevision, skip);
    if (follower === undefined) return this.#failed(tooManyWatches());
    const untilMs = isInteger(waitMs, 0, WATCH_POLL_MS) ? waitMs : WATCH_POLL_MS;
    try {
      await this.#news(follower, Math.min(this.#clock.now() + untilMs, caller.at), caller);
    } catch (error) {
      follower.end();
      throw error;
    }
    const { feed } = follower;
    if (feed.compacted !== undefined) {
      follower.end();
      return this.#failed(compacted(fromRevision, feed.compacted));
    }
    const history = feed.take();
    this.#park(follower);
    const { events, nextRevision } = history;
    const revision = Math.max(this.#requests.revision, nextRevision - 1);
    const parts = history.skip === 0 ? {} : { skip: history.skip };
    return { ok: true, revision, events, nextRevision, ...parts };
  }

  /**
   * Follows a key until it is deleted.
   *
   * @param from the revision from which on a deletion counts.
   * @returns whether it was; `false` when the signal was aborted before, or nobody can tell.
   */
  async deleted(key: string, from: number, signal: AbortSignal): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const feed = new WatchFeed(this.#names, { key }, from);
    const follower = new Follower(feed, this.#clock, this.#stream);
    follower.wake = () => {
      if (feed.compacted !== undefined || follower.refusal !== undefined) return resolve(false);
      if (feed.isReady && feed.take().events.some(({ type }) => type === "delete")) resolve(true);
    };
    const end = () => resolve(false);
    const stopListening = onAbort(signal, end);
    if (signal.aborted) end();
    try {
      return await promise;
    } finally {
      stopListening();
      follower.end();
    }
  }

  /** The lowest revision that etcd still has, asked for by one that it does not. */
  async lowestRevision(revision: number, caller: CallerDeadline): Promise<number> {
    const question = { op: "watch", key: "$", fromRevision: revision } as const;
    const answer = await this.answer({ ...question, waitMs: LEADER_WAIT_MS }, caller);
    const lowest = answer.ok ? undefined : answer.error.details?.["revision"];
    return isInteger(lowest) ? lowest : revision + 1;
  }

  /** Ends all of them. */
  stop(): void {
    this.#isStopped = true;
    for (const followers of this.#idle.values()) for (const each of followers) each.end();
    this.#idle.clear();
  }

  #resume(selector: Selector, from: number, skip: number): Follower | undefined {
    const name = nameOf(selector, from, skip);
    const idle = this.#idle.get(name);
    const known = idle?.pop();
    if (idle?.length === 0) this.#idle.delete(name);
    if (known !== undefined) {
      known.idleSince = undefined;
      return known;
    }
    if (this.#stream.size >= ETCD_WATCHES) return undefined;
    const feed = new WatchFeed(this.#names, selector, from, skip);
    return new Follower(feed, this.#clock, this.#stream);
  }

  #park(follower: Follower): void {
    if (this.#isStopped) return follower.end();
    const { selector, position: { revision, skip } } = follower.feed;
    const name = nameOf(selector, revision, skip);
    const idle = this.#idle.get(name) ?? [];
    idle.push(follower);
    this.#idle.set(name, idle);
    follower.follow();
    follower.idleSince = this.#clock.now();
    // A question sets no timer of its own: the one that is set looks since when nobody asks.
    if (follower.linger === undefined) this.#lingerFor(follower, WATCH_LINGER_MS);
  }

  #lingerFor(follower: Follower, delay: Millis): void {
    follower.linger = this.#clock.setTimer(delay, () => {
      follower.linger = undefined;
      const { idleSince, feed: { selector, position: { revision, skip } } } = follower;
      if (idleSince === undefined) return;
      const leftMs = idleSince + WATCH_LINGER_MS - this.#clock.now();
      if (leftMs > 0) return this.#lingerFor(follower, leftMs);
      follower.end();
      const name = nameOf(selector, revision, skip);
      const left = (this.#idle.get(name) ?? []).filter((each) => each !== follower);
      if (left.length === 0) this.#idle.delete(name);
      else this.#idle.set(name, left);
    });
  }

  /** Resolves when there is something to tell, or time is over. */
  async #news(follower: Follower, until: Millis, caller: CallerDeadline): Promise<void> {
    const { feed } = follower;
    while (!feed.isReady) {
      caller.check();
      if (follower.refusal !== undefined) {
        throw errorOf(refusalOf(follower.refusal, this.#names.prefix).error);
      }
      const now = this.#clock.now();
      const { silentSince } = follower;
      const hopelessAt = silentSince === undefined ? Infinity : silentSince + LEADER_WAIT_MS;
      if (now >= hopelessAt) {
        throw noAnswer(this.#requests.client.endpoints(), follower.lastError);
      }
      if (now >= until) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = this.#clock.setTimer(Math.min(until, hopelessAt) - now, resolve);
      follower.wake = resolve;
      const stopListening = onAbort(caller.signal, resolve);
      await promise;
      timer.cancel();
      stopListening();
      follower.wake = undefined;
      this.#requests.check();
    }
  }

  #failed({ error }: CommandError): WatchOutcome {
    return { ok: false, revision: this.#requests.revision, error };
  }
}

function nameOf({ key, prefix }: Selector, revision: number, skip: number): string {
  return JSON.stringify([key, prefix, revision, skip]);
}

/** The error for a revision that etcd has forgotten. */
export function compacted(revision: number, lowest: number): CommandError {
  return new CommandError(
    "COMPACTED",
    `Revision ${revision} was compacted: read the keys and resume from ${lowest}`,
    { revision: lowest },
  );
}

function tooManyWatches(): CommandError {
  return new CommandError("TOO_MANY", `There are already ${ETCD_WATCHES} watches of etcd`);
}

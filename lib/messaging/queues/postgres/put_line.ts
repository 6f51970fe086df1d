import { type Clock, type ClusterError, isInDoubt, sleep } from "../../../base/core/mod.ts";
import { BATCH_JOBS, JOB_BATCH_BYTES } from "../protocol/mod.ts";
import type { EncodedJobs } from "./packing.ts";

/** The pause after a failure of the database, in which the next attempts gather. */
const PAUSE_MS = 10;

/** A put request, as far as its order matters. */
export interface LinedPut extends Pick<EncodedJobs, "jobs"> {
  /** The size of its payloads. */
  readonly characters: number;
}

interface Place<Put, Reply> {
  readonly put: Put;
  /** Absent between two attempts, and once it is blocked. */
  attempt?: PromiseWithResolvers<Reply> | undefined;
  /** Whether it has run into another transaction's lock. */
  isBlocked?: boolean;
}

/**
 * Group commit: the puts that reach a queue during one transaction share the next, in order. A put
 * that has to be tried again keeps its place, but holds up only those that share its keys or ids.
 */
export class PutLine<Put extends LinedPut, Reply> {
  readonly #commit: (group: Put[]) => Promise<Reply[]>;
  readonly #clock: Clock;
  readonly #places = new Map<Put, Place<Put, Reply>>();
  /** Blocked puts are tried beside the line, one at a time, so they use only one connection. */
  #aside: Promise<unknown> = Promise.resolve();
  #isDraining = false;

  /** `commit` enqueues all of a group's jobs or none. */
  constructor(commit: (group: Put[]) => Promise<Reply[]>, clock: Clock) {
    this.#commit = commit;
    this.#clock = clock;
  }

  /** The number of puts that have a place. */
  get size(): number {
    return this.#places.size;
  }

  /** Tries a put once. If that fails, the put keeps its place until it leaves. */
  async attempt(put: Put): Promise<Reply> {
    const place = this.#places.get(put) ?? { put };
    this.#places.set(put, place);
    if (place.isBlocked) {
      const commit = (): Promise<Reply[]> => this.#commit([put]);
      const [reply] = await (this.#aside = this.#aside.then(commit, commit));
      return reply as Reply;
    }
    place.attempt = Promise.withResolvers();
    this.#wake();
    return await place.attempt.promise;
  }

  /** Gives up a put's place. */
  leave(put: Put): void {
    if (this.#places.delete(put)) this.#wake();
  }

  #wake(): void {
    if (!this.#isDraining) queueMicrotask(() => void this.#drain());
    this.#isDraining = true;
  }

  async #drain(): Promise<void> {
    for (let limit = BATCH_JOBS, group; (group = this.#nextGroup(limit)).length > 0;) {
      try {
        const replies = await this.#commit(group.map(({ put }) => put));
        for (const [index, { put, attempt }] of group.entries()) {
          this.#places.delete(put);
          attempt?.resolve(replies[index] as Reply);
        }
        limit = Math.min(2 * limit, BATCH_JOBS);
      } catch (error) {
        const { code, retryable, details: { obstacle } = {} } = error as ClusterError;
        const isOutage = isInDoubt(error) || (retryable && obstacle === undefined);
        if (group.length > 1 && !isOutage && code !== "QUEUE_NOT_FOUND") {
          // One request's refusal must not fail the others.
          limit = group.length >> 1;
          continue;
        }
        if (isOutage) await sleep(this.#clock, PAUSE_MS);
        for (const place of group) {
          place.attempt?.reject(error);
          place.attempt = undefined;
          place.isBlocked = obstacle === "lock";
        }
      }
    }
    this.#isDraining = false;
  }

  #nextGroup(limit: number): Place<Put, Reply>[] {
    const group: Place<Put, Reply>[] = [];
    const [keys, ids] = [new Set<unknown>(), new Set<unknown>()];
    let [rows, characters] = [0, 0];
    for (const place of this.#places.values()) {
      const { jobs } = place.put;
      if (!place.attempt || jobs.some(({ key, id }) => keys.has(key) || ids.has(id))) {
        for (const { key, id } of jobs) {
          if (key !== undefined) keys.add(key);
          if (id !== undefined) ids.add(id);
        }
        continue;
      }
      rows += jobs.length;
      characters += place.put.characters;
      const isOver = rows > BATCH_JOBS || characters > 2 * JOB_BATCH_BYTES;
      if ((isOver && group.length > 0) || group.push(place) === limit) break;
    }
    return group;
  }
}

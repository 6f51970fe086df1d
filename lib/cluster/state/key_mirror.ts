import type { ConsensusService } from "../consensus/mod.ts";
import {
  backoffMs,
  type Clock,
  type Json,
  plainJson,
  Signal,
  sleep,
  WATCH_POLL_MS,
} from "../../base/core/mod.ts";
import { errorOf, resultOf, type StateEngine } from "./access/mod.ts";
import { MIRROR_RETRY_MS } from "./limits.ts";
import type { KeyEvent } from "./store/mod.ts";

/** Reads that lack an announced change before the announcement is assumed to be wrong. */
const READS_BEHIND = 10;

/** Milliseconds before retrying a read after an election, when the replica is nearly ready. */
const QUICK_RETRY_MS = 10;

/**
 * A local cache of the few keys with a prefix, for settings that every member needs even without a
 * leader. It keeps the last known values.
 *
 * A replica watches its own state. Other nodes reread the keys when notified of a change, so they
 * need no permanent connection, and thousands of members can have a mirror.
 */
export class KeyMirror {
  /** Emits all the keys whenever one may have changed. */
  readonly onChange: Signal<[keys: ReadonlyMap<string, Json>]> = new Signal();
  readonly #engine: StateEngine;
  readonly #clock: Clock;
  readonly #prefix: string;
  readonly #consensus: Pick<ConsensusService, "hasCopyHere">;
  readonly #over = new AbortController();
  #keys = new Map<string, Json>();
  /** The revision of the cached keys; 0 before the first read. */
  #revision = 0;
  #changedAt = 0;
  /** The revision of the latest announced change. */
  #told = 0;
  /** Consecutive reads that lacked that change. */
  #readsBehind = 0;
  /** Retries are slow until consensus first changes. */
  #failures = Infinity;
  #pause: AbortController | undefined;
  #wake: (() => void) | undefined;

  /** Reads nothing until `start`. */
  constructor(
    engine: StateEngine,
    prefix: string,
    consensus: Pick<ConsensusService, "hasCopyHere">,
  ) {
    this.#engine = engine;
    this.#clock = engine.clock;
    this.#prefix = prefix;
    this.#consensus = consensus;
  }

  /** The revision of the last known change of a key; 0 if there was none. */
  get changedAt(): number {
    return this.#changedAt;
  }

  /** Whether an announced change has not been read yet. */
  get isBehind(): boolean {
    return this.#revision < this.#told;
  }

  /** Announces that a key changed at `revision`. */
  tell(revision: number): void {
    if (revision <= this.#told) return;
    this.#told = revision;
    this.#wake?.();
  }

  /** Retries at once after a change of consensus: this node may have become a replica. */
  look(): void {
    if (this.#consensus.hasCopyHere) this.#wake?.();
    this.#failures = 0;
    this.#pause?.abort();
  }

  /** Keeps the copy up to date until it is stopped. */
  async start(): Promise<void> {
    const { signal } = this.#over;
    while (!signal.aborted) {
      if (!this.#consensus.hasCopyHere && this.#revision >= this.#told) {
        await new Promise<void>((resolve) => this.#wake = resolve);
        continue;
      }
      try {
        await this.#read();
        for (let skip = 0; !signal.aborted && this.#consensus.hasCopyHere;) {
          skip = await this.#follow(skip);
        }
      } catch {
        // No replica is readable, or the revision was compacted.
        const pauseMs = backoffMs(QUICK_RETRY_MS, MIRROR_RETRY_MS, this.#failures++);
        this.#pause = new AbortController();
        await sleep(this.#clock, pauseMs, signal, this.#pause.signal);
        // A failed read is no sign that the announced change does not exist.
        continue;
      }
      if (this.#revision >= this.#told) this.#readsBehind = 0;
      else if (++this.#readsBehind < READS_BEHIND) {
        await sleep(this.#clock, MIRROR_RETRY_MS, signal);
      } else this.#told = this.#revision;
    }
  }

  /** Stops updating the cache. */
  stop(): void {
    this.#over.abort();
    this.#wake?.();
  }

  async #read(): Promise<void> {
    const keys = new Map<string, Json>();
    const question = { op: "list", prefix: this.#prefix, stale: true } as const;
    const { signal } = this.#over;
    const first = await this.#engine.list(question, { signal });
    const { revision } = first;
    for (let answer = first;;) {
      const { entries, more } = resultOf(answer);
      for (const { key, value, modRevision } of entries) {
        keys.set(key, plainJson(value));
        this.#changedAt = Math.max(this.#changedAt, modRevision);
      }
      const after = entries.at(-1)?.key;
      if (!more || after === undefined) break;
      answer = await this.#engine.list({ ...question, revision, after }, { signal });
    }
    // A deleted key leaves no `modRevision` behind.
    if ([...this.#keys.keys()].some((key) => !keys.has(key))) this.#changedAt = revision;
    this.#keys = keys;
    this.#revision = revision;
    this.onChange.emit(keys);
  }

  /** Polls for changes once. Returns the `skip` for the next poll. */
  async #follow(skip: number): Promise<number> {
    const where = { prefix: this.#prefix, fromRevision: this.#revision + 1, skip, stale: true };
    const question = { op: "watch", ...where, waitMs: WATCH_POLL_MS } as const;
    const outcome = await this.#engine.watch(question, { signal: this.#over.signal });
    if (!outcome.ok) throw errorOf(outcome.error);
    for (const event of outcome.events) this.#apply(event);
    this.#revision = outcome.nextRevision - 1;
    if (outcome.events.length > 0) this.onChange.emit(this.#keys);
    return outcome.skip ?? 0;
  }

  #apply(event: KeyEvent): void {
    this.#changedAt = event.revision;
    if (event.type === "put") this.#keys.set(event.key, plainJson(event.value));
    else this.#keys.delete(event.key);
  }
}

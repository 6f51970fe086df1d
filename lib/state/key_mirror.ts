import type { ConsensusService } from "../consensus/mod.ts";
import { type Clock, type Json, Signal, sleep, WATCH_POLL_MS } from "../core/mod.ts";
import { errorOf, resultOf, type StateEngine } from "./access/mod.ts";
import { MIRROR_RETRY_MS } from "./limits.ts";
import type { KeyEvent } from "./store/mod.ts";

/**
 * Reads of copies that lack a change before a mirror believes them: the member that told of it may
 * be wrong.
 */
const READS_BEHIND = 10;

/** Milliseconds before a read is repeated after an election, when the copy is about to be ready. */
const QUICK_RETRY_MS = 10;

/**
 * A copy of the few keys with a prefix: what everybody goes by must be there also while there is no
 * leader. Then it is what was heard last.
 *
 * A node with a copy of the state follows every change there. Any other reads the keys when it is
 * told that they changed, so that it needs no link that stays: thousands of members may have a
 * mirror.
 */
export class KeyMirror {
  /** One of the keys may have changed: all that there are. */
  readonly onChange: Signal<[keys: ReadonlyMap<string, Json>]> = new Signal();
  readonly #engine: StateEngine;
  readonly #clock: Clock;
  readonly #prefix: string;
  readonly #consensus: Pick<ConsensusService, "hasCopyHere">;
  readonly #over = new AbortController();
  #keys = new Map<string, Json>();
  /** As of which revision the keys are; 0 before they were read. */
  #revision = 0;
  #changedAt = 0;
  /** The revision of the latest change that this node was told of. */
  #told = 0;
  /** How often in a row a copy was read that lacks that change. */
  #readsBehind = 0;
  #retryMs = MIRROR_RETRY_MS;
  #pause: AbortController | undefined;
  #wake: (() => void) | undefined;

  /** Copies nothing before it is started. */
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

  /** The revision at which one of the keys changed last, as far as is known; 0: none ever did. */
  get changedAt(): number {
    return this.#changedAt;
  }

  /** Whether it was told of a change that it has not read. */
  get isBehind(): boolean {
    return this.#revision < this.#told;
  }

  /** Somebody says that a key changed at that revision. */
  tell(revision: number): void {
    if (revision <= this.#told) return;
    this.#told = revision;
    this.#wake?.();
  }

  /** Perhaps this node has a copy of the state by now. */
  look(): void {
    if (this.#consensus.hasCopyHere) this.#wake?.();
    this.#retryMs = QUICK_RETRY_MS;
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
        // Nobody has a copy that can be read, or history went on without this one.
        const pauseMs = this.#retryMs;
        this.#retryMs = Math.min(2 * pauseMs, MIRROR_RETRY_MS);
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

  /** Ends it. */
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
        keys.set(key, value);
        this.#changedAt = Math.max(this.#changedAt, modRevision);
      }
      const after = entries.at(-1)?.key;
      if (!more || after === undefined) break;
      answer = await this.#engine.list({ ...question, revision, after }, { signal });
    }
    // When one was deleted no key tells.
    if ([...this.#keys.keys()].some((key) => !keys.has(key))) this.#changedAt = revision;
    this.#keys = keys;
    this.#revision = revision;
    this.onChange.emit(keys);
  }

  /** @returns how many changes of the next revision are known already. */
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
    if (event.type === "put") this.#keys.set(event.key, event.value);
    else this.#keys.delete(event.key);
  }
}

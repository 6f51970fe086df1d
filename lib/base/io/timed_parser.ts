import type { Carrier, Millis } from "../core/mod.ts";
import {
  type FrameDecoder,
  isCostlyJson,
  parseCarrying,
  parseFromNode,
  parseMessages,
  PiecewiseMessages,
  textOfPayload,
} from "../wire/mod.ts";
import { type ReadScheduler, TimeBudget } from "./read_scheduler.ts";
import {
  FRAMES_A_LOOK,
  PARSE_BURST_MS,
  PARSE_SHARE,
  SCANNED_BYTES,
  TIMED_CHARACTERS,
} from "./tcp_limits.ts";

type Parsed = ReturnType<typeof parseMessages>;

/** Parses one link's frames, and charges the time to its budget and to the current turn. */
export class TimedParser {
  readonly #scheduler: ReadScheduler;
  readonly #budget = new TimeBudget(PARSE_SHARE, PARSE_BURST_MS);
  /** Counts short frames, for sampling. */
  #frames = 0;
  /** The costly frame being parsed. */
  #pieces: Pick<PiecewiseMessages, "step"> | undefined;
  /** A finished costly frame, until `next` takes it. */
  #parsed: Parsed | undefined;
  /** Characters of the last frame; bytes if it was scanned for values to carry. */
  characters = 0;
  /** Whether messages with numbers that a double cannot hold are refused. */
  checksNumbers = true;
  /** See `Link.parseAtOnce`. */
  parsesAtOnce = false;

  constructor(scheduler: ReadScheduler) {
    this.#scheduler = scheduler;
  }

  /** Whether a costly frame is partly parsed; see `waitForPiece`. */
  get isUnfinished(): boolean {
    return this.#pieces !== undefined;
  }

  /** The messages of the next whole frame, if one is ready. Throws a `WireError` if invalid. */
  next(decoder: FrameDecoder, mayBatch: boolean, carrier?: Carrier): Parsed | undefined {
    const parsed = this.#parsed;
    if (parsed !== undefined) {
      this.#parsed = undefined;
      return parsed;
    }
    const payload = decoder.nextPayload();
    if (payload === undefined) return undefined;
    const mode = decoder.mode ?? "frames";
    if (carrier !== undefined && payload.length > SCANNED_BYTES) {
      this.characters = payload.length;
      // The link reads nothing while a frame is unfinished, so the payload stays valid.
      return this.#begin(parseCarrying(payload, mode, carrier, mayBatch, this.checksNumbers));
    }
    const text = textOfPayload(payload, mode);
    this.characters = text.length;
    const isLong = text.length >= TIMED_CHARACTERS;
    if (isLong && this.parsesAtOnce) return parseFromNode(text, mayBatch);
    if (!isLong && ++this.#frames % FRAMES_A_LOOK !== 0) {
      return parseMessages(text, mayBatch, this.checksNumbers);
    }
    const begunAt = performance.now();
    try {
      if (!isLong || !isCostlyJson(text)) return parseMessages(text, mayBatch, this.checksNumbers);
      this.#pieces = new PiecewiseMessages(text, mayBatch, this.checksNumbers);
      return undefined;
    } finally {
      this.#spent(begunAt, isLong ? 1 : FRAMES_A_LOOK);
    }
  }

  /** Calls back when the next piece may be parsed. The returned function drops the frame. */
  waitForPiece(goOn: () => void): () => void {
    this.#scheduler.costly.wait(this, goOn);
    return () => this.drop();
  }

  /**
   * Parses one more piece; after the last, `next` returns the result. Always returns `false`, since
   * the link must yield. Throws a `WireError` if the frame is invalid.
   */
  goOn(): false {
    const begunAt = performance.now();
    this.#parsed = this.#pieces?.step();
    const now = this.#spent(begunAt, 1);
    this.#scheduler.costly.spent(now - begunAt, now);
    if (this.#parsed !== undefined) this.drop();
    return false;
  }

  /** Drops an unfinished frame. */
  drop(): void {
    this.#pieces = undefined;
    this.#scheduler.costly.leave(this);
  }

  /** How long the link must pause to stay within its budget. */
  pauseMs(): Millis {
    // Costly frames have their own, smaller budget.
    return this.isUnfinished ? 0 : this.#budget.pauseMs();
  }

  /** Calls back after `pauseMs`. Returns a function that cancels. */
  waitForShare(goOn: () => void): () => void {
    const timer = setTimeout(goOn, this.pauseMs());
    return () => clearTimeout(timer);
  }

  /** Takes the first step, which finishes all but costly frames. */
  #begin(steps: Generator<void, Parsed>): Parsed | undefined {
    const step = () => steps.next().value ?? undefined;
    const begunAt = performance.now();
    try {
      const parsed = step();
      if (parsed === undefined) this.#pieces = { step };
      return parsed;
    } finally {
      this.#spent(begunAt, 1);
    }
  }

  #spent(begunAt: Millis, times: number): Millis {
    const now = performance.now();
    const ms = (now - begunAt) * times;
    this.#budget.spent(ms, now);
    this.#scheduler.spent(ms);
    return now;
  }
}

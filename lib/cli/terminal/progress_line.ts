import { type Clock, formatAge, type Millis } from "../../base/core/mod.ts";
import { clipText } from "./display_width.ts";

/** A terminal whose current line can be used for progress. */
export interface ProgressTerminal {
  /** Its width, if known. */
  readonly columns: number | undefined;
  /** Writes synchronously, so it works while the event loop is busy. */
  write(text: string): void;
}

/** The delay before progress appears, so that quick work shows none. */
const QUIET_MS: Millis = 500;
/** The minimum interval between redraws. */
const EACH_MS: Millis = 200;
/** The elapsed time needed to estimate the time remaining. */
const GUESS_MS: Millis = 1_000;
const USUAL_COLUMNS = 80;
const CLEAR = "\r\x1b[K";

/** A progress line that is redrawn in place and erased at the end. */
export class ProgressLine implements Disposable {
  readonly #terminal: ProgressTerminal | undefined;
  readonly #clock: Pick<Clock, "now">;
  readonly #work: string;
  readonly #startedAt: Millis;
  #toldAt: Millis | undefined;

  /** Starts timing. `work` is the label, like `backup`. Without a terminal, it prints nothing. */
  constructor(terminal: ProgressTerminal | undefined, clock: Pick<Clock, "now">, work: string) {
    this.#terminal = terminal;
    this.#clock = clock;
    this.#work = work;
    this.#startedAt = clock.now();
  }

  /**
   * Reports `done` of `all`, in any unit, and a `detail` like `12M`. If either number is 0, the
   * elapsed time replaces the percentage and estimate.
   */
  tell(done: number, all: number, detail = ""): void {
    if (this.#terminal === undefined) return;
    const now = this.#clock.now();
    const tookMs = now - this.#startedAt;
    if (tookMs < QUIET_MS || now - (this.#toldAt ?? -Infinity) < EACH_MS) return;
    this.#toldAt = now;
    const { columns = USUAL_COLUMNS } = this.#terminal;
    const parts = [
      ...done > 0 && all > 0 ? [`${Math.floor(100 * Math.min(1, done / all))} %`] : [],
      ...detail === "" ? [] : [detail],
      leftText(done, all, tookMs),
    ];
    // Keep the last column free: some terminals wrap after it.
    const text = clipText(`${this.#work}: ${parts.join(", ")}`, columns - 1);
    this.#terminal.write(CLEAR + text);
  }

  /** Erases the line. */
  [Symbol.dispose](): void {
    if (this.#toldAt !== undefined) this.#terminal?.write(CLEAR);
    this.#toldAt = undefined;
  }
}

function leftText(done: number, all: number, tookMs: Millis): string {
  const isKnown = done > 0 && all > 0 && tookMs >= GUESS_MS;
  if (!isKnown) return `${formatAge(tookMs)} so far`;
  return `about ${formatAge(Math.max(1_000, tookMs * (all - done) / done))} left`;
}

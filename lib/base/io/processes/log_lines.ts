import {
  LOG_LINE_CHARACTERS,
  type MaskedStream,
  Masker,
  type Millis,
  piecesOf,
} from "../../core/mod.ts";

/** Milliseconds after which an unfinished line, such as a prompt or a progress bar, is logged. */
const UNFINISHED_MS: Millis = 1_000;

/** Cuts a program's log into lines and loses nothing: a long line comes in pieces. */
export class LogLines {
  readonly #log: (text: string) => void;
  readonly #decoder = new TextDecoder();
  readonly #masked: MaskedStream;
  #unfinished = "";
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Masks before it cuts, so that a value is also found across two pieces. */
  constructor(log: (text: string) => void, masker: Masker = new Masker([])) {
    this.#masked = masker.stream();
    this.#log = log;
  }

  push(bytes: Uint8Array): void {
    const text = this.#unfinished +
      this.#masked.push(this.#decoder.decode(bytes, { stream: true }));
    const lines = text.split("\n").flatMap((line) => piecesOf(line, LOG_LINE_CHARACTERS));
    this.#unfinished = lines.pop() ?? "";
    for (const line of lines) this.#log(line);
    if (lines.length > 0) this.#cancelTimer();
    if (this.#unfinished !== "") this.#timer ??= setTimeout(() => this.#flush(), UNFINISHED_MS);
  }

  /** Flushes the unfinished line. */
  end(): void {
    this.#unfinished += this.#masked.push(this.#decoder.decode()) + this.#masked.end();
    this.#flush();
  }

  #flush(): void {
    this.#cancelTimer();
    if (this.#unfinished !== "") this.#log(this.#unfinished);
    this.#unfinished = "";
  }

  #cancelTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}

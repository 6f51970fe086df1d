const NEWLINE = 0x0a;
/** U+FFFD in UTF-8. */
const REPLACEMENT_BYTES = 0xef_bf_bd;
/** Much faster than a streaming decoder. Only the first line can have a byte order mark. */
const WHOLE_LINES = new TextDecoder("utf-8", { ignoreBOM: true });

/** Receives the lines of a `LineSplitter`. */
export interface LineSink {
  /** A line, without its end; `isMalformed`: invalid UTF-8 in it was replaced by U+FFFD. */
  line(text: string, isMalformed: boolean): void;
  /** A line exceeded the limit. `beginning` is the part that fit; the rest is dropped. */
  tooLong(beginning: string): void;
}

/** Splits a stream of UTF-8 bytes into lines of bounded length. */
export class LineSplitter {
  readonly #limit: number;
  readonly #sink: LineSink;
  readonly #decoder = new TextDecoder();
  /** The unfinished line. */
  #pieces: string[] = [];
  #length = 0;
  #isDropping = false;
  /** How often U+FFFD itself was written in the current line. */
  #writtenReplacements = 0;
  /** The last three bytes: a character may span two chunks. */
  #lastBytes = 0;

  /** Whether the stream has ended, so that a line emitted now had no line break. */
  hasEnded = false;

  /** `limit` is in characters per line. */
  constructor(limit: number, sink: LineSink) {
    this.#limit = limit;
    this.#sink = sink;
  }

  push(bytes: Uint8Array): void {
    const isWhole = (this.#lastBytes & 0xff) === NEWLINE && bytes[bytes.length - 1] === NEWLINE;
    const text = isWhole
      ? WHOLE_LINES.decode(bytes)
      : this.#decoder.decode(bytes, { stream: true });
    if (!text.includes("\ufffd")) {
      for (let at = Math.max(0, bytes.length - 2); at < bytes.length; at++) {
        this.#shift(bytes[at] as number);
      }
      return this.#take(text);
    }
    const lines = text.split("\n");
    let line = 0;
    for (const byte of bytes) {
      if (this.#shift(byte) === REPLACEMENT_BYTES) this.#writtenReplacements++;
      if (byte === NEWLINE) this.#finish(lines[line++] as string);
    }
    this.#take(lines[line] as string);
  }

  #shift(byte: number): number {
    return this.#lastBytes = (this.#lastBytes << 8 | byte) & 0xff_ffff;
  }

  /** Flushes the unfinished line. */
  end(): void {
    this.#take(this.#decoder.decode());
    this.hasEnded = true;
    if (this.#length > 0) this.#finish("");
  }

  #take(text: string): void {
    let from = 0;
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n", from)) {
      this.#finish(text.slice(from, end));
      from = end + 1;
    }
    const rest = text.slice(from);
    if (rest === "" || this.#isDropping) return;
    this.#pieces.push(rest);
    this.#length += rest.length;
    if (this.#length <= this.#limit) return;
    const beginning = this.#pieces.join("").slice(0, this.#limit);
    this.#clear();
    this.#isDropping = true;
    this.#sink.tooLong(beginning);
  }

  #finish(last: string): void {
    const written = this.#writtenReplacements;
    this.#writtenReplacements = 0;
    if (this.#isDropping) {
      this.#isDropping = false;
      return;
    }
    const line = this.#length === 0 ? last : this.#pieces.join("") + last;
    this.#clear();
    if (line.length > this.#limit) this.#sink.tooLong(line.slice(0, this.#limit));
    else {this.#sink.line(
        line,
        line.includes("\ufffd") && line.split("\ufffd").length > written + 1,
      );}
  }

  #clear(): void {
    this.#pieces = [];
    this.#length = 0;
  }
}

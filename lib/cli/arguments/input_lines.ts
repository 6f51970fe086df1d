import { FRAME_BYTES } from "../../base/core/mod.ts";
import { TextLineStream } from "../../base/std/streams/text_line_stream.ts";
import { UsageError } from "../exit_code.ts";

/** Characters of a line: a whole message still fits when every character is escaped. */
const LINE_CHARACTERS = 6 * FRAME_BYTES;
const LINE_FEED = 0x0a;

/** A line without its line break. */
export interface InputLine {
  /** The first line has number 1. */
  readonly number: number;
  readonly text: string;
}

/**
 * Reads the lines of UTF-8 input of any size. It accepts a byte order mark and CRLF, and skips
 * blank lines.
 *
 * @param name of the input, for errors.
 * @throws {UsageError} when the input is not UTF-8, or a line is too long.
 */
export async function* inputLines(
  bytes: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<InputLine, void, void> {
  let number = 0;
  const lines = ReadableStream.from(boundedText(bytes, name)).pipeThrough(new TextLineStream());
  for await (const text of lines) {
    number++;
    if (text.trim() !== "") yield { number, text };
  }
}

/** What to do with a JSON array that was given instead of lines. */
export const ARRAY_ADVICE = "to get one line for each element, pipe it through: jq -c '.[]'";

/**
 * Reads JSON lines, and detects input that is a single JSON array instead.
 *
 * @param warn called if the only line is an array, which is also a valid value.
 * @throws {UsageError} as {@linkcode inputLines}, or if the first line starts a longer array.
 */
export async function* jsonLines(
  bytes: AsyncIterable<Uint8Array>,
  name: string,
  warn?: (message: string) => void,
): AsyncGenerator<InputLine, void, void> {
  let isOneArray: boolean | undefined;
  for await (const line of inputLines(bytes, name)) {
    isOneArray = isOneArray === undefined && line.text.trimStart().startsWith("[");
    if (isOneArray && !line.text.trimEnd().endsWith("]")) {
      throw new UsageError(
        `Line ${line.number} of ${name} starts a JSON array, but each line must be a whole value; ` +
          ARRAY_ADVICE,
      );
    }
    yield line;
  }
  if (isOneArray) {
    warn?.(`muster: ${name} is a JSON array and counts as one value; ${ARRAY_ADVICE}`);
  }
}

/** Decodes the input, and bounds the unfinished line that `TextLineStream` buffers. */
async function* boundedText(
  bytes: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<string> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let line = 1;
  const decode = (chunk?: Uint8Array) => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch (cause) {
      throw new UsageError(`Cannot read ${name}: it is not UTF-8 (line ${line})`, { cause });
    }
  };
  let unfinished = 0;
  let first: string | undefined;
  for await (const chunk of bytes) {
    let text = "";
    // Line by line, so that an error can name its line.
    for (let from = 0; from < chunk.length;) {
      const to = chunk.indexOf(LINE_FEED, from) + 1 || chunk.length;
      text += decode(chunk.subarray(from, to));
      if (chunk[to - 1] === LINE_FEED) line++;
      from = to;
    }
    first ??= text.trimStart()[0];
    const end = text.lastIndexOf("\n");
    unfinished = end < 0 ? unfinished + text.length : text.length - end - 1;
    if (unfinished > LINE_CHARACTERS) {
      const advice = line === 1 && first === "[" ? `. It is a JSON array; ${ARRAY_ADVICE}` : "";
      throw new UsageError(
        `Cannot read ${name}: a line is over ${LINE_CHARACTERS} characters (line ${line})${advice}`,
      );
    }
    yield text;
  }
  yield decode();
}

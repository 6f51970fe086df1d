/** Decodes the text files that people write: UTF-8, or UTF-16 with a byte order mark. */

/** What to say about a line that cannot be decoded. */
export const NOT_TEXT = "not valid text; save the file as UTF-8";

/**
 * Decodes a file, without its byte order mark.
 *
 * @throws {SyntaxError} starting with `line N:` if it is not valid text. It never quotes the file.
 */
export function decodeFile(bytes: Uint8Array): string {
  let text: string;
  try {
    text = new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch {
    throw notText(new TextDecoder(encodingOf(bytes)).decode(bytes));
  }
  // UTF-16 without a mark, as PowerShell's `>>` appends it, is often valid UTF-8 with NULs.
  if (text.includes("\0")) throw notText(text);
  return text;
}

/** `TextDecoder` strips a byte order mark, but does not choose the encoding by it. */
function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

function notText(text: string): SyntaxError {
  const line = text.slice(0, text.search(/[\0\ufffd]/)).split(/\r\n?|\n/).length;
  return new SyntaxError(`line ${line}: ${NOT_TEXT}`);
}

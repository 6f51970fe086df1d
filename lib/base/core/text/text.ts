import leven from "npm:leven@4.1.0";

const PLAIN = /^[\x20-\x7e]*$/;
const ASCII = /^\p{ASCII}*$/u;
/** Bytes encoded at once to measure a long string, which is several times faster than a scan. */
const PIECE_BYTES = 32_768;

/**
 * Escapes untrusted text for a terminal, so that it cannot move the cursor, set the title or
 * reorder the line.
 */
export function sanitize(text: string): string {
  if (PLAIN.test(text)) return text;
  // Controls, and the invisible characters that reorder or hide the text around them.
  return text.replace(/[\p{Cc}\p{Cf}\u2028\u2029]|\p{Cs}/gu, (character) => {
    // The zero-width joiner is part of compound emoji.
    if (character === "\u200d") return character;
    const code = (character.codePointAt(0) as number).toString(16);
    return code.length <= 2 ? `\\x${code.padStart(2, "0")}` : `\\u{${code}}`;
  });
}

/** A string's length in UTF-8. A lone surrogate counts as U+FFFD, three bytes. */
export function utf8Bytes(text: string): number {
  if (text.length > PIECE_BYTES) return encodedBytes(text);
  // The regular expression is four times as fast as the loop.
  if (ASCII.test(text)) return text.length;
  let bytes = 0;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) bytes += 1;
    else if (unit < 0x800) bytes += 2;
    else if (isHigh(unit) && isLow(text.charCodeAt(i + 1))) {
      bytes += 4;
      i++;
    } else bytes += 3;
  }
  return bytes;
}

function encodedBytes(text: string): number {
  const [encoder, room] = [new TextEncoder(), new Uint8Array(PIECE_BYTES)];
  let bytes = 0;
  for (let at = 0; at < text.length;) {
    // A surrogate that the slice separates from its pair would not fit, so it is read again.
    const { read, written } = encoder.encodeInto(text.slice(at, at + PIECE_BYTES), room);
    at += read;
    bytes += written;
  }
  return bytes;
}

function isHigh(unit: number): boolean {
  return unit >= 0xd800 && unit < 0xdc00;
}

function isLow(unit: number): boolean {
  return unit >= 0xdc00 && unit < 0xe000;
}

/** The shortest input that may match in the middle of a known word. */
const PART_LETTERS = 4;

/**
 * A "did you mean" suggestion: a known word that starts with or contains the input, or else the
 * closest one with at most one edit per three letters. `undefined` if none is close.
 */
export function nearestOf(typed: string, known: readonly string[]): string | undefined {
  const wanted = typed.toLowerCase();
  if (wanted === "") return undefined;
  const [begun] = known.filter((word) => word.toLowerCase().startsWith(wanted))
    .sort((a, b) => a.length - b.length);
  if (begun !== undefined) return begun;
  const held = known.find((word) => word.toLowerCase().includes(wanted));
  if (held !== undefined && wanted.length >= PART_LETTERS) return held;
  const most = Math.floor(wanted.length / 3);
  const ranked = known
    .map((word) => ({ word, edits: editsBetween(wanted, word.toLowerCase()) }))
    .filter(({ edits }) => edits <= most)
    .sort((a, b) => a.edits - b.edits);
  return ranked[0]?.word;
}

/** The edit distance. Swapped letters take two edits, which count as one if nothing else differs. */
function editsBetween(a: string, b: string): number {
  const edits: number = leven(a, b);
  const isReordered = a.length === b.length && [...a].sort().join() === [...b].sort().join();
  return isReordered ? Math.ceil(edits / 2) : edits;
}

/** Cuts a string into pieces of at most `length` UTF-16 units, never within a surrogate pair. */
export function piecesOf(text: string, length: number): string[] {
  const pieces: string[] = [];
  let rest = text;
  while (rest.length > length) {
    const end = (rest.codePointAt(length - 1) ?? 0) > 0xffff ? length - 1 : length;
    pieces.push(rest.slice(0, end));
    rest = rest.slice(end);
  }
  return [...pieces, rest];
}

/**
 * The start of a message, in at most `length` UTF-16 units. A cut is marked with `…`, and falls
 * between two words unless that would drop over half of the rest.
 */
export function firstWords(message: string, length: number): string {
  if (message.length <= length) return message.toWellFormed();
  const space = message.lastIndexOf(" ", length - 1);
  const kept = message.slice(0, space >= length / 2 ? space : length - 1);
  return `${kept.replace(/[\ud800-\udbff]$/, "").toWellFormed()}…`;
}

/** Like {@linkcode firstWords}, for the end of a message. */
export function lastWords(message: string, length: number): string {
  if (message.length <= length) return message.toWellFormed();
  const tail = message.slice(-length);
  const space = tail.indexOf(" ");
  const kept = tail.slice(space >= 0 && space < length / 2 ? space + 1 : 1);
  return `…${kept.replace(/^[\udc00-\udfff]/, "").toWellFormed()}`;
}

/** The first `most` names, and the number of the others: `a, b and 3 more`. */
export function firstNames(names: readonly string[], most: number): string {
  const more = names.length - most;
  return names.slice(0, most).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

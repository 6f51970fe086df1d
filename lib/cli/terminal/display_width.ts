// `string-width` would add 30 ms of CPU to every start, and this package adds 1 ms.
import stringWidth from "npm:fast-string-width@3.0.2";
import { setNewest } from "../../base/core/mod.ts";

// deno-lint-ignore no-control-regex
const COLOUR = /(\x1b\[[\d;]*m)/;
const ELLIPSIS = "…";
/** Text in which each character is one column. */
const PLAIN = /^[\x20-\x7e…]*$/;
/** In `widths`, a character that may form a grapheme with its neighbours, such as an accent. */
const JOINS = -1;
/** Entries of `pieceWidths`: more than the common syllables of a script. */
const KEPT_PIECES = 8_192;

/** The widths of the code points seen so far: the library and the segmenter are slow. */
const widths = new Int8Array(0x110000).fill(1, 0x20, 0x7f);
widths[ELLIPSIS.charCodeAt(0)] = 1;
/** Likewise of syllables and emoji, which repeat. */
const pieceWidths = new Map<string, number>();
let segmenter: Intl.Segmenter | undefined;

function graphemesOf(text: string): Intl.Segments {
  return (segmenter ??= new Intl.Segmenter()).segment(text);
}

function measure(text: string): number {
  return stringWidth(text, { tabWidth: 1 });
}

function widthOfCode(code: number): number {
  if (widths[code] === 0) {
    const character = String.fromCodePoint(code);
    const isAlone = [...graphemesOf(`a${character}${character}a`)].length === 4;
    widths[code] = isAlone && measure(character) || JOINS;
  }
  return widths[code] as number;
}

function widthOfPiece(piece: string): number {
  let width = pieceWidths.get(piece);
  if (width === undefined) setNewest(pieceWidths, piece, width = measure(piece), KEPT_PIECES);
  return width;
}

/** The most graphemes of a string without colour codes that fit: their length and their width. */
function prefixWithin(text: string, columns: number): { length: number; width: number } {
  const head = text.slice(0, Math.max(0, columns) + 1);
  if (PLAIN.test(head)) {
    const length = Math.max(0, Math.min(head.length, columns));
    return { length, width: length };
  }
  let length = 0;
  let width = 0;
  // A piece ends between two characters that join nothing, so most pieces are one character.
  let pieceWidth = 0;
  let previous = JOINS;
  for (let at = 0; at <= text.length; at++) {
    const code = text.codePointAt(at);
    const own = code === undefined ? 0 : widthOfCode(code);
    if (code === undefined || (own !== JOINS && previous !== JOINS)) {
      if (pieceWidth === JOINS) pieceWidth = widthOfPiece(text.slice(length, at));
      if (width + pieceWidth > columns) {
        if (at - length === 1) break;
        for (const { segment } of graphemesOf(text.slice(length, at))) {
          const more = widthOfPiece(segment);
          if (width + more > columns) break;
          length += segment.length;
          width += more;
        }
        break;
      }
      length = at;
      width += pieceWidth;
    }
    pieceWidth = at === length ? own : JOINS;
    previous = own;
    if (code !== undefined && code > 0xffff) at++;
  }
  return { length, width };
}

/** A string's width in terminal columns: none for colour codes, two for a wide character. */
export function displayWidth(text: string): number {
  if (PLAIN.test(text)) return text.length;
  return text.includes("\x1b") ? measure(text) : prefixWithin(text, Infinity).width;
}

/** Truncates a string to `columns` with an ellipsis, keeping all colour codes. */
export function clipText(text: string, columns: number): string {
  const hasColour = text.includes("\x1b");
  const fits = hasColour
    ? measure(text) <= columns
    : prefixWithin(text, columns).length === text.length;
  if (fits) return text;
  let left = columns - ELLIPSIS.length;
  let isCut = false;
  // The parts at odd indexes are colour codes.
  return (hasColour ? text.split(COLOUR) : [text]).map((part, at) => {
    if (at % 2 === 1) return part;
    if (isCut) return "";
    const { length, width } = prefixWithin(part, left);
    left -= width;
    if (length === part.length) return part;
    isCut = true;
    return columns < 1 ? "" : part.slice(0, length) + ELLIPSIS;
  }).join("");
}

/** Wraps a string to `columns`, breaking between words where possible. */
export function wrapText(text: string, columns: number): string[] {
  if (displayWidth(text) <= columns) return [text];
  const lines = [""];
  const append = (piece: string) => lines.push((lines.pop() ?? "") + piece);
  const room = () => columns - displayWidth(lines.at(-1) ?? "");
  for (const word of text.split(" ")) {
    const isFirst = lines.at(-1) === "";
    if (displayWidth(word) + (isFirst ? 0 : 1) <= room()) append(isFirst ? word : ` ${word}`);
    else {
      if (!isFirst) lines.push("");
      if (displayWidth(word) <= columns) append(word);
      else {
        for (const { segment } of graphemesOf(word)) {
          if (displayWidth(segment) > room() && lines.at(-1) !== "") lines.push("");
          append(segment);
        }
      }
    }
  }
  return lines;
}

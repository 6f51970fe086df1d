// `string-width` would add 30 ms of CPU to every start, and this package adds 1 ms.
import stringWidth from "npm:fast-string-width@3.0.2";

// deno-lint-ignore no-control-regex
const COLOUR = /(\x1b\[[\d;]*m)/;

/** A string's width in terminal columns: none for colour codes, two for a wide character. */
export function displayWidth(text: string): number {
  return stringWidth(text, { tabWidth: 1 });
}

const ELLIPSIS = "…";

/** Truncates a string to `columns` with an ellipsis, keeping all colour codes. */
export function clipText(text: string, columns: number): string {
  if (displayWidth(text) <= columns) return text;
  let left = columns - ELLIPSIS.length;
  let isCut = false;
  // The parts at odd indexes are colour codes.
  return text.split(COLOUR).map((part, at) => {
    if (at % 2 === 1) return part;
    if (isCut) return "";
    let kept = "";
    for (const { segment } of new Intl.Segmenter().segment(part)) {
      left -= displayWidth(segment);
      if (left < 0) {
        isCut = true;
        return columns < 1 ? "" : kept + ELLIPSIS;
      }
      kept += segment;
    }
    return kept;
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
        for (const { segment } of new Intl.Segmenter().segment(word)) {
          if (displayWidth(segment) > room() && lines.at(-1) !== "") lines.push("");
          append(segment);
        }
      }
    }
  }
  return lines;
}

/** Reads the lines of a head or of trailers (RFC 9112, section 5). */
import { isBlank, trimBlanks } from "../blanks.ts";

/**
 * How far a message departs from the grammar.
 *
 * - `untidy`: every parser that accepts it finds the same end.
 * - `ambiguous`: parsers may find different ends, although RFC 9112 says which one is right.
 */
export type Tidiness = "tidy" | "untidy" | "ambiguous";

/** Alternating names and values. All are valid, and the values are trimmed. */
export interface FieldBlock {
  readonly fields: string[];
  readonly tidiness: Tidiness;
}

const TIDY_BLOCK = /^(?:[\w!#$%&'*+.^`|~-]+:[\t -~\x80-\xff]*\r\n)*\r\n$/;
const VALID_LINE = /^[\w!#$%&'*+.^`|~-]+:[\t -~\x80-\xff]*$/;
const BARE_LINE_FEED = /(?<!\r)\n/;
const FRAMING_LINE = /^(?:content-length|transfer-encoding):/i;

/** What the reading of a block depends on. */
export interface BlockContext {
  /** Whether the message is a request, which is read more strictly. */
  readonly isRequest: boolean;
  /** Whether the first line of the message ended without a carriage return. */
  readonly usesBareLineFeeds: boolean;
}

/** Reads lines up to and including an empty one. Returns a reason if they are invalid. */
export function readFieldBlock(block: string, context: BlockContext): FieldBlock | string {
  if (TIDY_BLOCK.test(block)) return { fields: split(block), tidiness: "tidy" };
  const lines = block.split(/\r?\n/).slice(0, -1);
  if (lines.pop() !== "") return "a stray carriage return";
  // Another parser may read a lone line feed as part of a value. If the first line ends in one too,
  // it must be a line ending.
  let isAmbiguous = !context.usesBareLineFeeds && BARE_LINE_FEED.test(block);
  let repaired = "";
  for (const [first = "", ...folded] of groupFolds(lines)) {
    const colon = first.indexOf(":");
    if (colon < 0 || isBlank(first, 0)) return "a line is no header field";
    const name = trimBlanks(first, 0, colon);
    const hasGap = name.length < colon;
    if (hasGap && context.isRequest) return "a space before a colon";
    const line = [name + first.slice(colon), ...folded].join(" ");
    const isFraming = FRAMING_LINE.test(line);
    if (VALID_LINE.test(line)) repaired += `${line}\r\n`;
    else if (isFraming) return "a forbidden character in the length";
    else isAmbiguous = true;
    if (isFraming && (hasGap || folded.length > 0)) isAmbiguous = true;
  }
  return { fields: split(repaired), tidiness: isAmbiguous ? "ambiguous" : "untidy" };
}

/** Groups each line with its continuations, which begin with a blank (RFC 9112, 5.2). */
function groupFolds(lines: readonly string[]): string[][] {
  const groups: string[][] = [];
  for (const line of lines) {
    const continued = isBlank(line, 0) ? groups.at(-1) : undefined;
    if (continued === undefined) groups.push([line]);
    else continued.push(trimBlanks(line));
  }
  return groups;
}

/** The names and values of valid lines. */
function split(block: string): string[] {
  const fields: string[] = [];
  let start = 0;
  for (let colon = block.indexOf(":"); colon >= 0; colon = block.indexOf(":", start)) {
    const end = block.indexOf("\r", colon);
    fields.push(block.slice(start, colon), trimBlanks(block, colon + 1, end));
    start = end + 2;
  }
  return fields;
}

import { endOfString } from "../core/mod.ts";
import {
  CLOSING_BRACE,
  CLOSING_BRACKET,
  COLON,
  COMMA,
  countSign,
  OPENING_BRACE,
  OPENING_BRACKET,
  QUOTE,
} from "./json_text.ts";

/** JSON shorter than this is parsed in one step, which takes a few milliseconds at worst. */
const LONG_CHARACTERS = 65_536;
/** Arrays, objects, members and commas per piece: two milliseconds at worst. */
const PIECE_PARTS = 8_192;
const BLANK = /^[ \t\n\r]*$/;
const COMMA_FIRST = /^[ \t\n\r]*,/;

/** Whether parsing would block the event loop: the JSON is long and has many elements. */
export function isCostlyJson(text: string): boolean {
  if (text.length < LONG_CHARACTERS) return false;
  let parts = 0;
  for (const sign of ",[{") {
    parts += countSign(text, sign, PIECE_PARTS);
    if (parts > PIECE_PARTS) return true;
  }
  return false;
}

/** An unclosed array or object that spans pieces. */
interface Open {
  readonly value: unknown[] | Record<string, unknown>;
  /** The offset up to which the text has been parsed into `value`. */
  from: number;
  /** The token before `from`. */
  after: "opening" | "comma" | "value";
}

/**
 * An incremental `JSON.parse`: a mebibyte that would take 80 ms is parsed in steps of a few.
 *
 * It cuts the text at commas, and passes the complete elements between two cuts to `JSON.parse`
 * wrapped in brackets. It assembles only the arrays and objects that span a cut itself.
 */
export class PiecewiseJson {
  readonly #text: string;
  readonly #pieceParts: number;
  readonly #check: (piece: unknown) => void;
  #at = 0;
  #depth = 0;
  /** The offset of the open bracket at each depth. Depth 0 is an implicit outer array. */
  readonly #opensAt = [-1];
  /** The offset of the current element at each depth. */
  readonly #elementAt = [0];
  /** The containers that span a cut, outermost first. */
  readonly #open: Open[] = [{ value: [], from: 0, after: "opening" }];

  /** @param check called with each parsed piece; an exception from it ends the step. */
  constructor(text: string, check: (piece: unknown) => void, pieceParts = PIECE_PARTS) {
    this.#text = text;
    this.#check = check;
    this.#pieceParts = pieceParts;
  }

  /** Parses the next piece. Returns `[value]` after the last, or throws a `SyntaxError`. */
  step(): [unknown] | undefined {
    const text = this.#text;
    let parts = 0;
    for (; this.#at < text.length; this.#at++) {
      switch (text.charCodeAt(this.#at)) {
        case QUOTE:
          this.#at = endOfString(text, this.#at);
          break;
        case OPENING_BRACKET:
        case OPENING_BRACE:
          parts++;
          this.#depth++;
          this.#opensAt[this.#depth] = this.#at;
          this.#elementAt[this.#depth] = this.#at + 1;
          break;
        case CLOSING_BRACKET:
        case CLOSING_BRACE:
          this.#close();
          break;
        case COLON:
          parts++;
          break;
        case COMMA:
          if (++parts >= this.#pieceParts) {
            this.#cut();
            this.#at++;
            return undefined;
          }
          this.#elementAt[this.#depth] = this.#at + 1;
          break;
      }
    }
    return this.#end();
  }

  #end(): [unknown] {
    const [root] = this.#open as [Open];
    if (this.#depth !== 0) throw new SyntaxError("Unexpected end of JSON");
    this.#take(root, this.#text.length, false);
    const values = root.value as unknown[];
    if (values.length !== 1) throw new SyntaxError(`${values.length} values instead of one`);
    return [values[0]];
  }

  #close(): void {
    if (this.#depth === 0) throw new SyntaxError("Unexpected closing bracket");
    if (this.#open.length > this.#depth) {
      const inner = this.#open.pop() as Open;
      const isList = this.#text.charCodeAt(this.#at) === CLOSING_BRACKET;
      if (isList !== Array.isArray(inner.value)) {
        throw new SyntaxError("Mismatched closing bracket");
      }
      this.#take(inner, this.#at, true);
      const outer = this.#open.at(-1) as Open;
      outer.from = this.#at + 1;
      outer.after = "value";
    }
    this.#depth--;
  }

  /** At a comma: parses what precedes it, and opens the containers that span it. */
  #cut(): void {
    while (this.#open.length <= this.#depth) this.#descend(this.#open.length);
    const inner = this.#open.at(-1) as Open;
    this.#take(inner, this.#at, false);
    inner.from = this.#elementAt[this.#depth] = this.#at + 1;
    inner.after = "comma";
  }

  #descend(depth: number): void {
    const outer = this.#open.at(-1) as Open;
    const elementAt = this.#elementAt[depth - 1] as number;
    if (elementAt > outer.from) {
      this.#take(outer, elementAt - 1, false);
      outer.from = elementAt;
      outer.after = "comma";
    } else if (outer.after === "value") throw new SyntaxError("Two values without a comma");
    const opensAt = this.#opensAt[depth] as number;
    const isList = this.#text.charCodeAt(opensAt) === OPENING_BRACKET;
    const value: Open["value"] = isList ? [] : {};
    const before = this.#text.slice(outer.from, opensAt);
    if (!Array.isArray(outer.value)) {
      const member = this.#parse(`{${before}[]}`) as Record<string, unknown>;
      for (const key of Object.keys(member)) outer.value[key] = value;
    } else if (BLANK.test(before)) outer.value.push(value);
    else throw new SyntaxError("Two values without a comma");
    this.#open.push({ value, from: opensAt + 1, after: "opening" });
  }

  /** Parses the elements up to `end`: a comma or, if `mayBeEmpty`, the closing bracket. */
  #take(open: Open, end: number, mayBeEmpty: boolean): void {
    let run = this.#text.slice(open.from, end);
    const isBlank = BLANK.test(run);
    if (open.after === "value") {
      if (isBlank) return;
      if (!COMMA_FIRST.test(run)) throw new SyntaxError("Two values without a comma");
      run = run.slice(run.indexOf(",") + 1);
    } else if (isBlank && mayBeEmpty && open.after === "opening") return;
    if (BLANK.test(run)) throw new SyntaxError("A comma without a value");
    if (Array.isArray(open.value)) {
      for (const element of this.#parse(`[${run}]`) as unknown[]) open.value.push(element);
    } else {
      const members = this.#parse(`{${run}}`) as Record<string, unknown>;
      for (const key of Object.keys(members)) open.value[key] = members[key];
    }
  }

  #parse(text: string): unknown {
    const piece: unknown = JSON.parse(text);
    this.#check(piece);
    return piece;
  }
}

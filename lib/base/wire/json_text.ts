import { endOfString } from "../core/mod.ts";

/** The character code of `"`. */
export const QUOTE = 0x22;
/** `,`. */
export const COMMA = 0x2c;
/** `:`. */
export const COLON = 0x3a;
/** `[`. */
export const OPENING_BRACKET = 0x5b;
/** `]`. */
export const CLOSING_BRACKET = 0x5d;
/** `{`. */
export const OPENING_BRACE = 0x7b;
/** `}`. */
export const CLOSING_BRACE = 0x7d;

/** Counts the occurrences of a character, stopping at `most` + 1. */
export function countSign(text: string, sign: string, most: number): number {
  let found = 0;
  for (let at = text.indexOf(sign); at >= 0 && found <= most; at = text.indexOf(sign, at + 1)) {
    found++;
  }
  return found;
}

/**
 * Whether JSON nests deeper than `levels`. Checked before parsing, since a mebibyte of opening
 * brackets is the parser's slowest input and blocks the event loop. Unspecified for invalid JSON.
 */
export function isNestedDeeper(text: string, levels: number): boolean {
  // Most messages have few brackets, and counting them with `indexOf` is very fast.
  const openings = countSign(text, "[", levels) + countSign(text, "{", levels);
  return openings > levels && depthExceeds(text, levels);
}

function depthExceeds(text: string, levels: number): boolean {
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const sign = text.charCodeAt(at);
    if (sign === QUOTE) at = endOfString(text, at);
    else if (sign === OPENING_BRACKET || sign === OPENING_BRACE) {
      if (++depth > levels) return true;
    } else if (sign === CLOSING_BRACKET || sign === CLOSING_BRACE) depth--;
  }
  return false;
}

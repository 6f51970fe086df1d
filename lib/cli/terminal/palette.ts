import type { Tone } from "../../messaging/client/events/mod.ts";
import { bold, cyan, dim, green, red, yellow } from "../../base/std/fmt/colors.ts";

/** The output's colours and width. */
export interface Paint {
  /** Colours a string by tone, if the output is a terminal. */
  (tone: Tone | undefined, text: string): string;
  /** The maximum line width; `undefined` means unlimited. */
  readonly columns?: number | undefined;
}

const COLOURS: Readonly<Record<Tone, (text: string) => string>> = {
  good: green,
  doubtful: yellow,
  bad: red,
  gone: dim,
  heading: bold,
  name: cyan,
};

/** Colours only on a terminal. The colour functions themselves honour `NO_COLOR`. */
export function paletteFor(isTerminal: boolean, columns?: number): Paint {
  const paint = (tone: Tone | undefined, text: string) =>
    tone === undefined || !isTerminal ? text : COLOURS[tone](text);
  return Object.assign(paint, { columns: isTerminal ? columns : undefined });
}

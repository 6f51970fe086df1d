import { clipText, displayWidth } from "./display_width.ts";

/** A terminal's size. */
export interface TerminalSize {
  /** Width in characters. */
  readonly columns: number;
  /** Height in lines. */
  readonly rows: number;
}

/** A terminal that a full-screen command can take over. */
export interface Terminal {
  /** The current size; 80 by 24 if unknown. */
  size(): TerminalSize;
  /** Writes raw text without blocking. */
  write(text: string): void;
  /** Whether earlier output is still buffered. */
  readonly isBehind: boolean;
  /** Calls back on resize and on SIGCONT. The returned function stops listening. */
  onChange(callback: () => void): () => void;
  /** Calls back with raw keystrokes, without echo. The returned function restores the mode. */
  onTyped(callback: (text: string) => void): () => void;
}

// The alternate screen preserves the previous contents. Mode `2026` (synchronized output) draws
// each frame atomically; terminals without it ignore it.
const TAKE = "\x1b[?1049h";
const BEGIN = "\x1b[?2026h\x1b[?25l\x1b[H";
const END = "\x1b[?2026l";
const CLEAR_LINE = "\x1b[K";
const CLEAR_BELOW = "\x1b[J";
/** The escape sequence that restores the original screen. */
export const GIVE_BACK = "\x1b[?2026l\x1b[0m\x1b[?25h\x1b[?1049l";

/** Returns the lines to show at a size. Long lines are truncated. */
export type Render = (size: TerminalSize) => readonly string[];

/** A full-screen display, drawn frame by frame. */
export class Screen {
  readonly #terminal: Terminal;
  readonly #stopListening: () => void;
  #render: Render = () => [];
  #shown = "";

  /** Takes over the terminal until `close`. */
  constructor(terminal: Terminal) {
    this.#terminal = terminal;
    terminal.write(TAKE);
    this.#stopListening = terminal.onChange(() => {
      // The terminal's contents may have changed, so force a redraw.
      this.#shown = "";
      this.refresh();
    });
  }

  /** Sets the render function and draws. A resize draws again. */
  show(render: Render): void {
    this.#render = render;
    this.refresh();
  }

  /** Draws the frame if it has changed. It is skipped while the last one is still buffered. */
  refresh(): void {
    const size = this.#terminal.size();
    const frame = frameOf(this.#render(size), size);
    if (frame === this.#shown || this.#terminal.isBehind) return;
    this.#shown = frame;
    this.#terminal.write(BEGIN + frame + END);
  }

  /** Restores the original screen. */
  close(): void {
    this.#stopListening();
    this.#terminal.write(GIVE_BACK);
  }
}

function frameOf(lines: readonly string[], { columns, rows }: TerminalSize): string {
  const hidden = lines.length - rows;
  const shown = hidden <= 0
    ? lines
    : [...lines.slice(0, rows - 1), `… and ${hidden + 1} more lines`];
  const text = shown.map((line) => {
    const clipped = clipText(line, columns);
    // On a full line the cursor stays on the last character, which clearing would erase.
    return clipped + (displayWidth(clipped) < columns ? CLEAR_LINE : "");
  }).join("\r\n");
  // A line break after the last row would scroll.
  return text + (shown.length < rows ? `\r\n${CLEAR_BELOW}` : "");
}

/** A non-character key. */
export type NamedKey =
  | "backspace"
  | "down"
  | "end"
  | "enter"
  | "escape"
  | "home"
  | "page-down"
  | "page-up"
  | "up";

/** A pressed key. */
export type Key = { readonly name: NamedKey } | { readonly character: string };

// The escape sequences of non-character keys, without their prefix.
const SEQUENCES: Readonly<Record<string, NamedKey>> = {
  "A": "up",
  "B": "down",
  "F": "end",
  "H": "home",
  "1~": "home",
  "4~": "end",
  "5~": "page-up",
  "6~": "page-down",
  "7~": "home",
  "8~": "end",
};
const CONTROLS: Readonly<Record<string, NamedKey>> = {
  "\x08": "backspace",
  "\n": "enter",
  "\r": "enter",
  "\x1b": "escape",
  "\x7f": "backspace",
};
// A sequence, or one character.
// deno-lint-ignore no-control-regex
const TYPED = /\x1b[[O]([\d;]*[A-Za-z~])|([^])/gu;

/** Decodes terminal input into keys, skipping unknown ones. */
export function keysOf(text: string): Key[] {
  return Array.from(text.matchAll(TYPED), ([, sequence, character = ""]): Key | undefined => {
    const name = sequence === undefined ? CONTROLS[character] : SEQUENCES[sequence];
    if (name !== undefined) return { name };
    return sequence === undefined && !/\p{Cc}/u.test(character) ? { character } : undefined;
  }).filter((key) => key !== undefined);
}

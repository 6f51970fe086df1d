/**
 * Terminal I/O and formatting: tables, widths, colours, durations, stdin.
 *
 * Untrusted text must pass through `sanitize`, so that it cannot inject escape sequences.
 *
 * | owns                         | file                                            |
 * |------------------------------|-------------------------------------------------|
 * | tables and text width        | `table.ts`, `display_width.ts`                  |
 * | colours, times and durations | `palette.ts`, `line_times.ts`, `number_text.ts` |
 * | full-screen output           | `screen.ts`, `system_terminal.ts`               |
 * | progress lines               | `progress_line.ts`                              |
 * | writing and reading text     | `text_writer.ts`                                |
 * | standard streams as bytes    | `standard_streams.ts`                           |
 * | the hidden prompt            | `hidden_prompt.ts`                              |
 * | terminal-safe JSON           | `json_lines.ts`                                 |
 *
 * @module
 */
export { clipText, displayWidth, wrapText } from "./display_width.ts";
export { formatAge, sanitize } from "../../base/core/mod.ts";
export { type Tone, toneOfState } from "../../messaging/client/events/mod.ts";
export {
  formatBytes,
  formatLatency,
  formatRate,
  formatRoundTrip,
  parseDuration,
} from "./number_text.ts";
export { inputText, type LostLines, TextWriter } from "./text_writer.ts";
export {
  type Key,
  keysOf,
  type NamedKey,
  type Render,
  Screen,
  type Terminal,
  type TerminalSize,
} from "./screen.ts";
export { formatTable, keyValueTable, type NameOf, type TableFit } from "./table.ts";
export { LineTimes } from "./line_times.ts";
export { type Paint, paletteFor } from "./palette.ts";
export { ProgressLine, type ProgressTerminal } from "./progress_line.ts";
export { jsonLine, jsonLines } from "./json_lines.ts";
export { progressTerminal, systemTerminal } from "./system_terminal.ts";
export { promptHidden } from "./hidden_prompt.ts";
export { type StandardStreams, standardStreams } from "./standard_streams.ts";

/**
 * A member's logs: for each application one sequence of lines, addressed by byte position. Its
 * newest part is in memory until it has been written, and a search reads both parts alike.
 *
 *     logs/APP/POSITION-TIME.log … ◄─ one write at a time ─ chunks in memory ◄─ add
 *
 * | owns                                          | file             |
 * |-----------------------------------------------|------------------|
 * | all applications: timers, the service         | `member_logs.ts` |
 * | the lines in memory, and dropping them        | `line_buffer.ts` |
 * | an application's files, and their retention   | `log_files.ts`   |
 * | the format of a line                          | `line_format.ts` |
 * | searching for one page                        | `scan.ts`        |
 *
 * @module
 */
export type { NewLine } from "./line_format.ts";
export * from "./member_logs.ts";

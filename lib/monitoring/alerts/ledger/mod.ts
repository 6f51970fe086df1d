/**
 * Decides what to send, and when. It is pure, and its state is JSON, which the next master reads.
 * Times are therefore Unix milliseconds.
 *
 *     problem ─► waits a minute ─► sent ─► daily reminder ─► gone for a while ─► its end is sent
 *
 * | owns                                        | file          |
 * |---------------------------------------------|---------------|
 * | how long each problem has lasted            | `tracking.ts` |
 * | grouping, reminders, ends and the rate      | `ledger.ts`   |
 * | the contents of a message                   | `message.ts`  |
 * | the messages that channels have yet to get  | `outbox.ts`   |
 * | bounds                                      | `limits.ts`   |
 *
 * @module
 */
export * from "./ledger.ts";
export { type Item, type Message, type News, shortened } from "./message.ts";
export * from "./outbox.ts";
export type { Sent, Tracked } from "./tracking.ts";

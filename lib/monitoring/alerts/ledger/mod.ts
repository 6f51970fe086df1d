/**
 * Decides which alerts to send, and when. The code is pure. Its state is JSON, which the next
 * master reads, so times are Unix milliseconds instead of readings of a monotonic clock.
 *
 *     problem ─► waits a minute ─► sent ─► daily reminder ─► gone for a while ─► resolved
 *
 * | owns                                        | file          |
 * |---------------------------------------------|---------------|
 * | how long each problem has lasted            | `tracking.ts` |
 * | silences, batching and the rate limit       | `ledger.ts`   |
 * | when an alert or a reminder is due          | `firing.ts`   |
 * | when a resolution is due                    | `resolved.ts` |
 * | the contents of a message                   | `message.ts`  |
 * | the messages that channels have yet to get  | `outbox.ts`   |
 * | bounds                                      | `limits.ts`   |
 *
 * @module
 */
export * from "./ledger.ts";
export { type AlertBatch, type Item, type Message, shortened } from "./message.ts";
export * from "./outbox.ts";
export type { KnownMember } from "./resolved.ts";
export type { Sent, Tracked } from "./tracking.ts";

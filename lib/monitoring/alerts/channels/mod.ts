/**
 * Delivers one alert message to one channel, such as a chat or a mailbox. Errors have fixed texts,
 * since those of Deno or a server may quote the URL or the password.
 *
 * | owns                                   | file                |
 * |----------------------------------------|---------------------|
 * | a channel's URL and kind               | `channel.ts`        |
 * | one attempt, and its deadline          | `deliver.ts`        |
 * | which service a URL belongs to         | `receivers.ts`      |
 * | what each chat and a webhook get       | `formats.ts`        |
 * | an HTTP request, and its answer        | `http.ts`           |
 * | SMTP, which loads when it is used      | `mail.ts`           |
 * | a message as plain text                | `text.ts`           |
 * | errors that are safe to show           | `delivery_error.ts` |
 * | bounds                                 | `limits.ts`         |
 *
 * @module
 */
export { type Channel, parseChannel, readChannel } from "./channel.ts";
export { deliver, loadMail } from "./deliver.ts";
export type { Receipt } from "./http.ts";
export { DeliveryError } from "./delivery_error.ts";

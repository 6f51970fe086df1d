/**
 * The event API that nodes and clients share. `publisher.ts` batches events, `subscription.ts`
 * reads them, and `remote_events.ts` carries both over a connection. `lazy_promise.ts` is what
 * `publish` returns. It runs on Node.js too.
 *
 * @module
 */
export type * from "./api.ts";
export * from "./event_client.ts";
export type { EventSender, Publication } from "./publisher.ts";
export * from "./remote_events.ts";
export type { Feed, FeedReader, Warn } from "./subscription.ts";
export type { Loss, TopicEvent } from "../fanout/mod.ts";

/**
 * Publish and subscribe: at most once, in order for each publisher, with counted loss.
 *
 *     publisher ─► Mesh ─► RemoteMember ══ call ══► Subscribers ─► Backlog ─► handler or stream
 *
 * Every node that publishes knows all subscriptions, and numbers the events that it routes to each.
 * Nothing is sent twice; the subscriber's node reports a gap in the numbers as a loss.
 *
 * | owns                                  | file                                    |
 * |---------------------------------------|-----------------------------------------|
 * | the part, and its messages            | `pubsub_part.ts`, `messages.ts`         |
 * | client operations and their rights    | `operations.ts`                         |
 * | fan-out, loaded on first use          | `mesh.ts`                               |
 * | a remote member and its send queue    | `remote_member.ts`, `delivery_queue.ts` |
 * | announcing this node's subscriptions  | `interest_sync.ts`                      |
 * | local subscriptions and their readers | `subscribers.ts`, `feeds.ts`            |
 * | subscribers that join transactions    | `transaction_events.ts`                 |
 * | topics, routing and buffers (pure)    | `fanout/`                               |
 * | the API that programs use             | `client/`                               |
 *
 * @module
 */
export { EVENT_OPERATIONS, type PublishRequest, type SubscribeRequest } from "./operations.ts";
export { type EventStore, PubSub } from "./pubsub_part.ts";

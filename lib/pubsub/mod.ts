/**
 * Publish and subscribe: at most once, in order for each publisher, with counted loss.
 *
 *     publisher ─► Mesh ─► RemoteMember ══ call ══► Subscribers ─► Backlog ─► handler or stream
 *
 * Every node that publishes knows all subscriptions, and numbers the events that it routes to each.
 * Nothing is sent twice; the subscriber's node reports a gap in the numbers as a loss.
 *
 * | job                                          | file                                    |
 * |----------------------------------------------|-----------------------------------------|
 * | the part, and its requests                   | `pubsub_part.ts`, `messages.ts`         |
 * | what clients can ask, and its rights         | `operations.ts`                         |
 * | fan-out to members                           | `mesh.ts`                               |
 * | one other member, and what waits for it      | `remote_member.ts`, `delivery_queue.ts` |
 * | announcing this node's subscriptions         | `interest_sync.ts`                      |
 * | those subscriptions, and their readers       | `subscribers.ts`, `feeds.ts`            |
 *
 * @module
 */
export { EVENT_OPERATIONS } from "./operations.ts";
export { type EventStore, PubSub } from "./pubsub_part.ts";

/**
 * Connections to members and clients, and the routing of messages to parts.
 *
 *     incoming link ─► Acceptor ─ hello, welcome ─┐
 *                                                 ├─► Connection ─ messages ─► Router ─► parts
 *     PeerPool ─► dial ────────── hello, welcome ─┘
 *
 * **Terms.** A *link* carries messages over a socket. After its handshake it is a *connection*,
 * whose *peer* is a member or a client. A secured link's *standing* is its authentication status.
 * An *occupant* is another program that listens at a member's address.
 *
 * **Receiving.** The `Router` has one table of message types for members and one for clients,
 * filled from each part's `messages`. Any other type is answered with `UNKNOWN_TYPE`.
 *
 * **Sending.** `PeerPool.send` dials a member if needed. A reply uses its request's connection.
 *
 * **Channels.** Members use *control* links for small urgent messages (membership, consensus) and
 * *data* links for calls and bulk, so that neither delays the other. A client has one data link.
 * Only the side that opened a data link calls over it. Up to `LINKS_TO_ALL` members, control links
 * form a full mesh. Beyond that they open on demand, and beyond `LINKED_MEMBERS` the least recently
 * used are closed.
 *
 * **Per-connection state.** `connection.slot(MyState)` creates a part's state on first use. A
 * part's `disconnected` method is called when a connection closes.
 *
 * **Higher parts** subscribe to signals (`PeerPool.onLinkBroken`, `Acceptor.onDialled`, …) and
 * implement `Gatekeeper` and `AddressBook`.
 *
 * | owns                                     | file                               |
 * |------------------------------------------|------------------------------------|
 * | the listening socket                     | `listening.ts`                     |
 * | incoming handshakes                      | `acceptor.ts`                      |
 * | the hello, welcome and refuse messages   | `handshake.ts`, `queue_store.ts`   |
 * | connections and keep-alives              | `connection.ts`, `connections.ts`  |
 * | detecting a silent client                | `client_silence.ts`                |
 * | routing and authorizing messages         | `router.ts`, `link_standing.ts`    |
 * | the links to members                     | `peer_pool.ts`, `member_links.ts`  |
 * | dialling one address, or racing several  | `dial.ts`, `first_link.ts`         |
 * | dialling members, with backoff           | `member_dialer.ts`, `occupants.ts` |
 * | resolving host names                     | `resolve.ts`                       |
 * | classifying a failed dial                | `unreachable.ts`                   |
 * | admitting only the node's own user       | `own_user.ts`                      |
 * | this node's advertised identity          | `local_identity.ts`                |
 * | warnings about links                     | `link_warnings.ts`                 |
 * | limits                                   | `limits.ts`                        |
 *
 * @module
 */
export * from "./listening.ts";
export * from "./acceptor.ts";
export * from "./handshake.ts";
export * from "./client_silence.ts";
export * from "./connection.ts";
export * from "./connections.ts";
export * from "./router.ts";
export {
  accessFault,
  checkSaysNeeds,
  isOfVoter,
  rightsFault,
  type Sender,
} from "./link_standing.ts";
export * from "./peer_pool.ts";
export { dial, type DialAttempt, type OpenHandler } from "./dial.ts";
export {
  type FailedDial,
  type FirstLinkHandler,
  type FirstLinkOptions,
  openFirstLink,
} from "./first_link.ts";
export * from "./local_identity.ts";
export * from "./link_warnings.ts";
export * from "./own_user.ts";
export * from "./resolve.ts";
export { checkQueueStore, type QueueStore } from "./queue_store.ts";

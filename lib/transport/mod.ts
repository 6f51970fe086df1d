/**
 * Links to other nodes and to clients: how they are opened, kept and closed, and how a message
 * finds the part that handles it.
 *
 *     a link that arrives ─► Acceptor ─ hello, welcome ─┐
 *                                                       ├─► Connection ─ messages ─► Router ─► parts
 *     PeerPool ─► dial ───────────────── hello, welcome ┘
 *
 * **Words.** A *link* carries messages between two programs; `io` makes it of a socket. After its
 * handshake it is a *connection*: now it is known who its *peer* is, a member or a client. In a
 * secured cluster a link has a *standing*, which says what its certificate showed. An *occupant* is
 * a program that listens at a member's address in the member's place.
 *
 * **How a message comes in.** `io` reads it from the socket and gives it to the `Connection`, which
 * gives it to the `Router`. The router has a table of types for members and one for clients. A part
 * is in them with its `messages`, each with who may send it; whatever is not there is answered with
 * `UNKNOWN_TYPE`.
 *
 * **How a message goes out.** To a member by `PeerPool.send`, which dials if need be; as an answer,
 * over the connection that the question came from.
 *
 * **Two kinds of links.** Members have *control* links for small urgent messages (membership,
 * consensus) and *data* links for calls and bulk, so that neither holds up the other. A client has
 * one link, which counts as data. Up to `LINKS_TO_ALL` members every node keeps a control link to
 * every other; past that, links are dialled when they are needed, and past `LINKED_MEMBERS` those
 * that were not used for longest are closed. On a data link only the side that opened it sends
 * calls.
 *
 * **What a part keeps for a connection** is in a slot: `connection.slot(MyState)` makes it on first
 * use, and it is gone with the connection. A part that needs to know when a connection closes has a
 * method `disconnected`.
 *
 * **Upwards** this folder speaks by signals (`PeerPool.onLinkBroken`, `Acceptor.onDialled`, …), to
 * which `compose` (in `lib/node`) subscribes the parts above, and by two interfaces that parts
 * above implement: `Gatekeeper` (who may come in) and `AddressBook` (where a member is dialled).
 *
 * | owns                                                    | file                               |
 * |---------------------------------------------------------|------------------------------------|
 * | listening, as a part of its own                         | `listening.ts`                     |
 * | a link that somebody opens, until it is a connection    | `acceptor.ts`                      |
 * | hello, welcome and refuse: written, read and judged     | `handshake.ts`, `queue_store.ts`                     |
 * | one connection; all of them, and their keep-alives      | `connection.ts`, `connections.ts`  |
 * | a client that has gone silent                           | `client_silence.ts`                |
 * | which part handles a message, and who may send it       | `router.ts`, `link_standing.ts`    |
 * | the links to members                                    | `peer_pool.ts`, `member_links.ts`  |
 * | a link that this node opens: to one address, or to the first of several | `dial.ts`, `first_link.ts`         |
 * | dialling members, and when it is worth another try      | `member_dialer.ts`, `occupants.ts` |
 * | host names, resolved to all of their addresses          | `resolve.ts`                       |
 * | what a failed dial says of a member                     | `unreachable.ts`                   |
 * | this node's id, name and address, as others are told    | `local_identity.ts`                |
 * | warnings about links                                    | `link_warnings.ts`                 |
 * | bounds                                                  | `limits.ts`                        |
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
export { accessFault, checkSaysNeeds, isOfVoter, type Sender } from "./link_standing.ts";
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
export * from "./resolve.ts";
export { checkQueueStore, type QueueStore } from "./queue_store.ts";

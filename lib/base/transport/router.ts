import {
  type CarriedPaths,
  type Carrier,
  ClusterError,
  type LinkFailure,
  type Message,
  type Need,
  NO_NEEDS,
} from "../core/mod.ts";
import { errorMessage, numberOf, RefusedRequest } from "../wire/mod.ts";
import { accessFault, checkSaysNeeds, type Sender } from "./link_standing.ts";
import type { Connection, ConnectionHandler } from "./connection.ts";

/** Handles the messages of one type. */
export interface MessageHandler {
  /** Who may send them. Others are answered with `UNKNOWN_TYPE`, as if there were no such type. */
  readonly from: Sender;
  /** The permissions that a client needs in a secured cluster. Required if clients may send it. */
  readonly needs?: readonly Need[];
  /** Where large values may arrive as `EncodedJson`: see `Carrier.carried`. Default: nowhere. */
  carried?(head: Message, connection: Connection): CarriedPaths | undefined;
  /**
   * Handles one message. An answer, if there is one, is sent over the same connection.
   *
   * @param characters the length of the message as text, for parts that bound what they keep.
   */
  receive(connection: Connection, message: Message, characters: number): void;
}

/** The messages that a part handles, by their `type`. */
export type Messages = Readonly<Record<string, MessageHandler>>;

/** Declares several types of messages that one handler takes. */
export function oneHandler(types: readonly string[], handler: MessageHandler): Messages {
  return Object.fromEntries(types.map((type) => [type, handler]));
}

/** What the router knows of a part. */
export interface MessageReceiver {
  /** The name of the part, for errors and for the tables of `PROTOCOL.md`. */
  readonly name: string;
  /** The messages that it handles. Default: none. */
  readonly messages?: Messages;
  /** Called for every connection that has closed, whatever it was used for. */
  disconnected?(connection: Connection, failure: LinkFailure): void;
}

/** A type of messages that a part has declared. */
export interface RegisteredMessage {
  /** The type of the message. */
  readonly type: string;
  /** Who may send it. */
  readonly from: Sender;
  /** The name of the part that handles it. */
  readonly part: string;
}

/**
 * Dispatches each message to the part that declares its type, if the sender may send it. A type may
 * have separate handlers for members and clients: `leave` is a member's announcement, but an
 * operator's request.
 */
export class Router implements ConnectionHandler {
  readonly #ofMembers = new Map<string, MessageHandler>();
  readonly #ofClients = new Map<string, MessageHandler>();
  readonly #registered: RegisteredMessage[] = [];
  readonly #parts: MessageReceiver[] = [];

  /**
   * Registers a part's messages.
   *
   * @throws {TypeError} if a type is already declared for the same senders, or lacks `needs`.
   */
  register(part: MessageReceiver): void {
    this.#parts.push(part);
    for (const [type, handler] of Object.entries(part.messages ?? {})) {
      const { from } = handler;
      checkSaysNeeds(`The message "${type}" of ${part.name}`, from, handler.needs);
      const tables = [
        ...(from === "client" || from === "stranger" ? [] : [this.#ofMembers]),
        ...(from === "member" || from === "voter" ? [] : [this.#ofClients]),
      ];
      const taken = tables.map((table) => table.get(type)).find((other) => other !== undefined);
      if (taken !== undefined) {
        const other = this.#parts.find(({ messages }) => messages?.[type] === taken)?.name;
        throw new TypeError(`Both ${other} and ${part.name} declare the message "${type}"`);
      }
      for (const table of tables) table.set(type, handler);
      this.#registered.push({ type, from, part: part.name });
    }
  }

  /** All declared messages, in the order of their registration. */
  get registered(): readonly RegisteredMessage[] {
    return this.#registered;
  }

  /** Dispatches a message that came over a connection. */
  message(connection: Connection, message: Message, characters: number): void {
    const handler = this.#handlerOf(connection, message.type);
    const fault = handler === undefined
      ? new ClusterError(
        "UNKNOWN_TYPE",
        `This version does not support the "${message.type}" message`,
      )
      : accessFault(connection, handler.from, handler.needs ?? NO_NEEDS);
    if (fault !== undefined) connection.send(errorMessage(fault, numberOf(message)));
    else if (message instanceof RefusedRequest) {
      const error = new ClusterError("BAD_REQUEST", message.reason);
      connection.send({ ...errorMessage(error, numberOf(message)), started: false });
    } else handler?.receive(connection, message, characters);
  }

  /** Asks each message's handler which values stay encoded. */
  carrierOf(connection: Connection): Carrier {
    return {
      carries: (type) => this.#handlerOf(connection, type)?.carried !== undefined,
      carried: (head) => this.#handlerOf(connection, head.type)?.carried?.(head, connection),
    };
  }

  #handlerOf({ peer }: Connection, type: string): MessageHandler | undefined {
    return (peer.role === "member" ? this.#ofMembers : this.#ofClients).get(type);
  }

  /** Notifies every part that a connection has closed. */
  closed(connection: Connection, failure: LinkFailure): void {
    for (const part of this.#parts) part.disconnected?.(connection, failure);
  }
}

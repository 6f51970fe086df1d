import {
  ClusterError,
  isNonEmptyString,
  type JsonObject,
  type Message,
  OPERATE_NEEDS,
  SEE_NEEDS,
} from "../../base/core/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import { REQUESTS_PER_LINK, WATCHERS, WATCHES_PER_LINK } from "./limits.ts";
import {
  errorMessage,
  type EventListener,
  failureOf,
  membersPage,
  type MembersView,
  numberOf,
  quotesApplication,
  withoutProducerIds,
} from "../../base/wire/mod.ts";
import {
  accessFault,
  type Connection,
  type MessageHandler,
  type Messages,
} from "../../base/transport/mod.ts";

/** The node operations behind admin requests. */
export interface RequestTarget {
  /** What `members` shows. */
  membersView(): MembersView;
  /** The members that the list has dropped, and that can still be removed. */
  forgottenMembers(): JsonObject[];
  /** What `status` shows. */
  statusView(): JsonObject;
  /** What `why` shows: of a member, or of `master`. */
  historyOf(nodeText: string): Answer;
  /** Evicts a member, or forgets one that is gone. `principal` is the client that asks. */
  removeMember(nodeText: string, isForced?: boolean, principal?: string): Promise<JsonObject>;
  /** The round-trip time between two members, as the first of them measures it. */
  roundTrip(fromText: string | undefined, toText: string): Promise<JsonObject>;
  /** Leaves the cluster. `leaves` is called once the leave is accepted. */
  leave(
    reason: string,
    how?: { isForced: boolean; isRestart?: boolean; leaves: () => void },
  ): Promise<void>;
  /** Subscribes to events, and returns the function that unsubscribes. */
  on(listener: EventListener): () => void;
}

/** A response, or a promise of one. */
export type Answer = JsonObject | Promise<JsonObject>;

type Responder = (message: Message, connection: Connection) => Answer;

/** One connection's open requests and watches. */
class UnderWay {
  /** Requests that wait for another member: at most `REQUESTS_PER_LINK`. */
  requests = 0;
  /** At most `WATCHES_PER_LINK`. */
  watches = 0;
}

/**
 * Serves the admin requests of clients and members.
 *
 * A response has the request's `type` and `id`; an error has `type: "error"` and that `id`.
 */
export class AdminApi {
  /** The component's name. */
  readonly name = "admin";
  /** The request handlers. */
  readonly messages: Messages = {
    "members": this.#request((message, { peer }) => {
      if (message["forgotten"] === true) return { forgotten: this.#node.forgottenMembers() };
      const after = message["after"] === undefined ? undefined : textOf(message, "after");
      const page = membersPage(this.#node.membersView(), after);
      if (message["grant"] === true && peer.rights?.rules !== undefined) {
        const { principal, rules } = peer.rights;
        return { ...page, grant: { principal, rules: [...rules] } };
      }
      // Only this node accepts a program's token, so its client must not fail over.
      return peer.rights?.isProgram === true ? { ...page, localToken: true } : { ...page };
    }),
    "status": this.#request(() => {
      const looking = this.#leadership.look?.();
      return looking === undefined
        ? this.#node.statusView()
        : looking.then(() => this.#node.statusView());
    }),
    "why": this.#request((message) => this.#node.historyOf(textOf(message, "node"))),
    "remove": this.#request(
      (message, { peer }) =>
        this.#node.removeMember(
          textOf(message, "node"),
          message["force"] === true,
          peer.rights?.principal,
        ),
      OPERATE_NEEDS,
    ),
    "rtt": this.#request((message) =>
      this.#node.roundTrip(
        message["from"] === undefined ? undefined : textOf(message, "from"),
        textOf(message, "to"),
      )
    ),
    "watch": {
      from: "anyone",
      needs: SEE_NEEDS,
      receive: (connection, message) => this.#watch(connection, message),
    },
    // From a member, `leave` announces the sender's own departure.
    "leave": {
      from: "client",
      needs: OPERATE_NEEDS,
      receive: (connection, message) => void this.#leave(connection, message),
    },
  };
  readonly #node: RequestTarget;
  readonly #leadership: Pick<Leadership, "look">;
  #watchers = 0;

  /** `leadership.look`, if present, refreshes the backend's state before `status` is answered. */
  constructor(node: RequestTarget, leadership: Pick<Leadership, "look"> = {}) {
    this.#node = node;
    this.#leadership = leadership;
  }

  /** The number of open watches. */
  get watchers(): number {
    return this.#watchers;
  }

  /** The handler for a request with a single response. */
  #request(answerTo: Responder, needs = SEE_NEEDS): MessageHandler {
    return {
      from: "anyone",
      needs,
      receive: (connection, message) => void answer(connection, message, answerTo),
    };
  }

  async #leave(connection: Connection, message: Message): Promise<void> {
    try {
      await this.#node.leave("asked to leave", {
        isForced: message["force"] === true,
        isRestart: message["restart"] === true,
        // Respond before the connections close.
        leaves: () => connection.send({ type: "leave", ...numberOf(message) }),
      });
    } catch (error) {
      refuse(connection, message, error);
    }
  }

  /** Sends the member list, then each event, until the connection closes. */
  #watch(connection: Connection, message: Message): void {
    const id = numberOf(message);
    const underWay = connection.slot(UnderWay);
    if (this.#watchers >= WATCHERS) {
      const reason = `This node already has ${WATCHERS} watching clients`;
      return refuse(connection, message, new ClusterError("OVERLOADED", reason));
    }
    if (underWay.watches >= WATCHES_PER_LINK) {
      const reason = `This connection already has ${WATCHES_PER_LINK} watches`;
      return refuse(connection, message, new ClusterError("OVERLOADED", reason));
    }
    connection.send({ type: "watch", ...id, ...membersPage(this.#node.membersView()) });
    underWay.watches++;
    this.#watchers++;
    const stop = this.#node.on((event) => {
      // These need the same right here as in `muster logs`.
      if (quotesApplication(event) && accessFault(connection, "anyone", OPERATE_NEEDS)) return;
      if (!connection.link.isWritable) {
        stop();
        connection.close("the watcher is not reading");
        return;
      }
      connection.send({ type: "event", ...id, ...withoutProducerIds(event) });
    });
    const end = () => {
      if (isOver) return;
      isOver = true;
      this.#watchers--;
      underWay.watches--;
      stop();
      forget?.();
    };
    let isOver = false;
    connection.onClosed.push(end);
    const forget = connection.peer.rights?.onChange.subscribe(() => {
      const fault = accessFault(connection, "anyone", SEE_NEEDS);
      if (fault === undefined || isOver) return;
      end();
      refuse(connection, message, fault);
    });
  }
}

async function answer(
  connection: Connection,
  message: Message,
  answerTo: Responder,
): Promise<void> {
  const underWay = connection.slot(UnderWay);
  try {
    if (underWay.requests >= REQUESTS_PER_LINK) {
      const reason =
        `${REQUESTS_PER_LINK} requests on this connection are already waiting for other members`;
      throw new ClusterError("OVERLOADED", reason);
    }
    const given = answerTo(message, connection);
    // Respond synchronously if possible, so that typed requests are answered in order.
    const known = given instanceof Promise ? await waitFor(given, underWay) : given;
    // The request's `id` overrides a node id in the response, because the client matches on it.
    connection.send({ ...known, type: message.type, ...numberOf(message) });
  } catch (error) {
    refuse(connection, message, error);
  }
}

async function waitFor(answer: Promise<JsonObject>, underWay: UnderWay): Promise<JsonObject> {
  underWay.requests++;
  try {
    return await answer;
  } finally {
    underWay.requests--;
  }
}

function refuse(connection: Connection, message: Message, error: unknown): void {
  const failure = failureOf(`The request "${message.type}"`, error);
  connection.send(errorMessage(failure, numberOf(message)));
}

function textOf(message: Message, field: string): string {
  const text = message[field];
  if (isNonEmptyString(text, 300)) return text;
  throw new ClusterError("BAD_REQUEST", `"${message.type}" needs a string "${field}"`);
}

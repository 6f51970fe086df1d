import {
  ADMIN_NEEDS,
  type Clock,
  ClusterError,
  type JsonObject,
  type Message,
  parseAddress,
  type Timer,
} from "../../base/core/mod.ts";
import { GUESTS_PER_LINK, GUESTS_TOLD_MS } from "./limits.ts";
import type { MembersReport } from "../admin/mod.ts";
import type { JoinAnswerSection, MembershipService } from "../membership/mod.ts";
import type { Connection, Messages, NodeIdentity } from "../../base/transport/mod.ts";
import { errorMessage, type EventSink, type MemberView } from "../../base/wire/mod.ts";
import {
  type Guest,
  Guests,
  parseGuest,
  parseTutorialNode,
  tutorialAddress,
  tutorialAnswer,
} from "./guests.ts";

/** The guests that one connection introduced. */
class Introduced {
  count = 0;
}

/** What the tutorial's part needs of the node. */
export interface TutorialContext {
  /** The node's advertised identity and address. */
  readonly self: NodeIdentity;
  /** Its clock. */
  readonly ports: { readonly clock: Clock };
  /** Receives `guest` events. */
  readonly events: EventSink;
}

/** Lists tutorial nodes as guests, and announces them to all members. */
export class Tutorial implements JoinAnswerSection {
  /** Its name among the parts. */
  readonly name = "tutorial";
  /** A tutorial node's join, and members' announcements of it. */
  readonly messages: Messages = {
    "tutorial-join": {
      from: "anyone",
      // Tutorial nodes have no token, so this is meant for unsecured clusters.
      needs: ADMIN_NEEDS,
      receive: (connection, message) => this.#receive(connection, message),
    },
    "guest": { from: "member", receive: (_, message) => this.#hear(message["guest"]) },
  };
  readonly #context: TutorialContext;
  readonly #membership: MembershipService;
  readonly #guests = new Guests();
  /** Set once this node has a guest. */
  #again: Timer | undefined;

  /** Appends the guests to the `members` report. */
  constructor(context: TutorialContext, membership: MembershipService, members: MembersReport) {
    this.#context = context;
    this.#membership = membership;
    membership.addJoinAnswer(this);
    membership.onChange.subscribe(({ type, member }) => {
      if (["dead", "left", "removed"].includes(type)) this.#guests.forgetHost(member.id);
    });
    members.addGuests(() => this.#guests.all().map(viewGuest));
  }

  joinAnswer(): JsonObject {
    return { guests: this.#guests.all() };
  }

  readJoinAnswer({ guests }: Readonly<Record<string, unknown>>): void {
    if (Array.isArray(guests)) { for (const guest of guests) this.#hear(guest); }
  }

  /** Replies to a tutorial join in its own format, and lists the sender as a guest. */
  #receive(connection: Connection, message: Message): void {
    const { self, ports } = this.#context;
    const source = parseTutorialNode(message["source"]);
    if (source === undefined) {
      const shape = 'A join of the tutorial needs "source": {nodeId, nodeIpAddr, port}';
      return refuse(connection, new ClusterError("BAD_MESSAGE", shape));
    }
    if (this.#membership.cluster === undefined) {
      const reason = `${self.name} is still joining a cluster itself`;
      return refuse(connection, new ClusterError("NOT_A_MEMBER", reason));
    }
    connection.knowsBye = false;
    if (++connection.slot(Introduced).count > GUESTS_PER_LINK) {
      const reason = `One connection introduces at most ${GUESTS_PER_LINK} guests`;
      return refuse(connection, new ClusterError("OVERLOADED", reason));
    }
    const { host, port } = parseAddress(self.address);
    // This reply is the only message without a type.
    connection.send(tutorialAnswer(source, { id: self.id, host, port }) as Message);
    const address = tutorialAddress(source);
    const since = ports.clock.wallTime();
    const guest: Guest = { id: String(source.nodeId), address, host: self.id, since };
    this.#hear(guest);
    this.#membership.broadcast({ type: "guest", guest });
    this.#again ??= ports.clock.setTimer(GUESTS_TOLD_MS, () => this.#tellAgain());
  }

  /** Stops announcing guests. */
  stop(): void {
    this.#again?.cancel();
  }

  #tellAgain(): void {
    const { self, ports } = this.#context;
    for (const guest of this.#guests.all()) {
      if (guest.host === self.id) this.#membership.broadcast({ type: "guest", guest });
    }
    this.#again = ports.clock.setTimer(GUESTS_TOLD_MS, () => this.#tellAgain());
  }

  /** Records a guest of this node, or one that another member announced. */
  #hear(value: unknown): void {
    const isMember = (id: string) => this.#membership.member(id) !== undefined;
    const guest = parseGuest(value, isMember);
    if (guest === undefined || isMember(guest.id)) return;
    if (!this.#guests.add(guest)) return;
    this.#context.events.emit({ event: "guest", member: viewGuest(guest) });
  }
}

function viewGuest(guest: Guest): MemberView {
  return {
    id: guest.id,
    name: `guest-${guest.id}`,
    address: guest.address,
    state: "guest",
    role: "guest",
    tags: {},
    services: [],
    since: new Date(guest.since).toISOString(),
  };
}

function refuse(connection: Connection, error: ClusterError): void {
  connection.send(errorMessage(error));
  connection.close(error.message);
}

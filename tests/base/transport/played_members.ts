import { CLUSTER_VERSION } from "../../../lib/base/core/mod.ts";
import type {
  Address,
  DialHandler,
  LinkFailure,
  Message,
  NodeId,
  Ports,
} from "../../../lib/base/core/mod.ts";
import {
  type Connection,
  Connections,
  LocalIdentity,
  OwnAddress,
  PeerPool,
  RateLimitedWarnings,
} from "../../../lib/base/transport/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";

/** A dial that waits until the test answers it. */
export class PlayedDial {
  readonly address: Address;
  readonly handler: DialHandler;
  isCancelled = false;

  constructor(address: Address, handler: DialHandler) {
    this.address = address;
    this.handler = handler;
  }

  /** Somebody takes the connection, and says nothing yet. */
  connect(): FakeLink {
    const link = new FakeLink();
    this.handler.connected(link);
    return link;
  }

  /** Somebody takes the connection, and answers the hello. */
  answer(message: Message): FakeLink {
    const link = this.connect();
    link.take();
    link.receive(message);
    return link;
  }

  /** A member welcomes us. */
  welcome(number: number): FakeLink {
    const node = { id: idOf(number), name: `node${number}`, address: "10.0.0.1:1" };
    return this.answer({ type: "welcome", protocol: 1, version: CLUSTER_VERSION, node });
  }

  /** Nothing comes of it. */
  fail(failure: LinkFailure): void {
    this.handler.failed(failure);
  }
}

/** A clock that stands, and a network in which a test answers every dial. */
export class PlayedNetwork {
  readonly clock = new ManualClock();
  /** What was dialled and is not answered yet. */
  readonly dials: PlayedDial[] = [];

  /** What a node uses of it. */
  get ports(): Ports {
    const dial = (address: Address, _timeoutMs: number, handler: DialHandler) => {
      const played = new PlayedDial(address, handler);
      this.dials.push(played);
      return { cancel: () => played.isCancelled = true };
    };
    return { network: { dial }, clock: this.clock } as unknown as Ports;
  }

  /** The dial that waits for longest. */
  next(): PlayedDial {
    const dial = this.dials.shift();
    if (dial === undefined) throw new Error("Nobody is dialled");
    return dial;
  }
}

/** The links of a node to members that a test plays. */
export class PlayedMembers extends PlayedNetwork {
  readonly pool: PeerPool;
  readonly warnings: string[] = [];
  /** The members that are dead or have left. */
  readonly gone: Set<NodeId> = new Set();
  readonly #connections: Connections;

  constructor() {
    super();
    const { ports } = this;
    const listening = { host: "10.0.0.0", port: 1, advertise: undefined };
    const ownAddress = new OwnAddress(ports.network, listening);
    const local = new LocalIdentity(
      idOf(0),
      idOf(0),
      ownAddress,
      "self",
      () => ({ engine: undefined, queues: undefined }),
    );
    const warnings = new RateLimitedWarnings(this.clock, {
      emit: (event) => this.warnings.push((event as { message: string }).message),
    });
    this.#connections = new Connections(this.clock, {
      message: (connection, message) =>
        this.pool.messages[message.type]?.receive(connection, message, 0),
      closed: (connection, failure) => this.pool.disconnected(connection, failure),
    });
    this.pool = new PeerPool(ports, local, this.#connections, warnings, {
      addressOf: () => "10.0.0.1:1",
      hasLeftInOrder: () => false,
      isGone: (node) => this.gone.has(node),
    });
  }

  /** Dials a member for control, who lets us in. */
  control(number: number): FakeLink {
    this.pool.connect(idOf(number), "10.0.0.1:1");
    return this.next().welcome(number);
  }

  /** Dials a member for calls, who lets us in. */
  async data(number: number): Promise<FakeLink> {
    const opened = this.pool.openData(idOf(number));
    const link = this.next().welcome(number);
    await opened;
    return link;
  }

  /** A member dials us. */
  accept(number: number, channel: "control" | "data"): FakeLink {
    const link = new FakeLink();
    const node: NodeId = idOf(number);
    const connection: Connection = this.#connections.establish(link, {
      role: "member",
      node,
      channel,
    });
    this.pool.accept(connection, "10.0.0.1:1");
    return link;
  }
}

import {
  ClusterError,
  type ClusterId,
  invariant,
  type JsonObject,
  LINKS_TO_ALL,
  MachineRunner,
  type Message,
  type Metric,
  type Millis,
  type NodeId,
  SERVICES_TAG,
  Signal,
  type Timer,
  utf8Bytes,
} from "../../base/core/mod.ts";
import { nonEmptyString, openObject, reply, singleService } from "../../base/core/shapes/mod.ts";
import type { AccessPolicy, NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls, SystemServices } from "../../base/rpc/mod.ts";
import {
  type AddressBook,
  type Messages,
  oneHandler,
  type PeerPool,
} from "../../base/transport/mod.ts";
import { Directory } from "./directory.ts";
import { namesakeText } from "./namesakes.ts";
import { outOfReachText } from "./reach_notes.ts";
import { ServiceLists, SERVICES_SERVICE } from "./service_lists.ts";
import {
  hasLeftInOrder,
  isLive,
  JOINED_RECORDS,
  type Member,
  type MemberEvent,
  type MemberRecord,
  Membership,
  MEMBERSHIP_TYPES,
  type MembershipEffect,
  type MembershipInput,
  type ProfileName,
  PROFILES,
  type SelfDescription,
  SYNC_BYTES,
} from "./swim/mod.ts";

/** What membership asks of other parts. */
export interface MembershipHooks {
  /** Verifies gossip in a secured cluster. */
  readonly access: Pick<AccessPolicy, "isSecured" | "isRemoved" | "wasLetIn">;
  /** Fetches long service lists. */
  readonly calls: MemberCalls;
  /** Whether a member is a voter, and so counts as down even after a graceful stop. */
  isVoter(node: NodeId): boolean;
}

/** Fields that another part adds to the reply to a join, so that a new member has them at once. */
export interface JoinAnswerSection {
  /** Builds the fields when this node admits another. */
  joinAnswer(): JsonObject;
  /** Reads the fields when this node has been admitted. */
  readJoinAnswer(answer: Readonly<Record<string, unknown>>): void;
}

/**
 * Milliseconds for which connections must be silent before they are replaced. A 1 Mbit/s line that
 * is busy replicating delivers about 100 kB in that time.
 */
const RELINK_LOOK_MS: Millis = 1_000;

/** The most members with metrics of their own, to limit the collector's cardinality. */
const MEMBERS_NAMED = 256;

/** The round-trip time of probes between two members, which it names; `null` if unknown. */
type RoundTrip = { from: string; to: string; state: Member["state"]; roundTripMs: Millis | null };

const RTT_SERVICE = singleService("muster.rtt", { from: "anyone" }, {
  request: openObject({ to: nonEmptyString(300) }),
  reply: reply<RoundTrip>(),
  rights: ["see"],
});

/**
 * Runs the SWIM state machine and notifies subscribers of changes. Until the node has joined, the
 * member list is empty and inputs are ignored.
 */
export class MembershipService {
  /** The part's name. */
  readonly name = "membership";
  /** The handlers of SWIM messages. */
  readonly messages: Messages = oneHandler(MEMBERSHIP_TYPES, {
    from: "member",
    receive: ({ member }, message) => this.step({ type: "message", from: member, message }),
  });
  /** `muster rtt A B` calls `muster.rtt` on A to get its probe round-trip time to B. */
  readonly services: SystemServices = {
    ...RTT_SERVICE.offer(({ to }) => this.#roundTripTo(to)),
    ...SERVICES_SERVICE.offer(() => [...this.#lists.own]),
  };
  /** Emitted when a member joins, leaves, dies or changes. */
  readonly onChange: Signal<[event: MemberEvent]> = new Signal();
  /** Emitted when another process may be running under this node's id at an address. */
  readonly onTwin: Signal<[address: string]> = new Signal();
  /** Emitted when a graceful leave is complete, and the node may stop. */
  readonly onLeft: Signal = new Signal();
  /** Finds members by name, address, id or service. */
  readonly directory: Directory = new Directory(this, (member) => this.#lists.complete(member));
  /** What the connection pool needs to know about members. */
  readonly addressBook: AddressBook = {
    addressOf: (node) => this.record(node)?.address,
    hasLeftInOrder: (node) => hasLeftInOrder(this.members(), node),
    isGone: (node) => !isLive(this.record(node)?.state ?? "alive"),
  };
  readonly #hooks: MembershipHooks;
  readonly #lists: ServiceLists;
  readonly #context: NodeContext;
  readonly #profile: ProfileName;
  readonly #peers: PeerPool;
  readonly #sections: JoinAnswerSection[] = [];
  readonly #relinkTimers = new Set<Timer>();
  /** Set once, by `enter`. */
  #entered: {
    readonly cluster: ClusterId;
    readonly machine: Membership;
    readonly runner: MachineRunner<MembershipInput, MembershipEffect>;
  } | undefined;
  #isStopped = false;

  /** Creates the service for a node that has not joined yet. */
  constructor(context: NodeContext, profile: ProfileName, peers: PeerPool, hooks: MembershipHooks) {
    this.#hooks = hooks;
    this.#context = context;
    this.#profile = profile;
    this.#peers = peers;
    this.#lists = new ServiceLists(context.id, context.ports.clock, {
      record: (id) => this.record(id),
      fetch: (id) =>
        SERVICES_SERVICE.call(null, (service, body) => hooks.calls.call(id, { service, body })),
      announce: () => this.step({ type: "describe" }),
      changed: (id) => this.#listChanged(id),
    });
  }

  /** Makes the node a member of a cluster. Called once per process. */
  enter(cluster: ClusterId, self: SelfDescription): void {
    invariant(this.#entered === undefined, "a node enters a cluster once");
    const { clock, random } = this.#context.ports;
    const { access } = this.#hooks;
    // Without these, the machine believes gossip.
    const checks = access.isSecured && { isRemoved: access.isRemoved, wasLetIn: access.wasLetIn };
    const profile = PROFILES[this.#profile];
    const machine = new Membership({ self, profile, random, ...checks });
    const perform = (effect: MembershipEffect) => this.#perform(effect);
    const runner = new MachineRunner(clock, machine, { type: "tick" }, perform);
    this.#entered = { cluster, machine, runner };
  }

  /** Starts probing the other members. */
  joined(): void {
    this.step({ type: "tick" });
    const inRecord = this.record(this.#context.id)?.services.length ?? 0;
    if (inRecord < this.#lists.own.length) this.step({ type: "describe" });
    for (const { id } of this.members()) this.#lists.review(id);
  }

  /** Tells the other members which services this node offers. */
  offer(services: readonly string[]): void {
    this.#lists.offer(services);
    this.directory.changed();
  }

  /** Whether members authenticate with certificates. */
  get isSecured(): boolean {
    return this.#hooks.access.isSecured;
  }

  /** The cluster that the node belongs to; `undefined` while it joins. */
  get cluster(): ClusterId | undefined {
    return this.#entered?.cluster;
  }

  /** The SWIM state machine. Throws as `checkMember`. */
  get machine(): Membership {
    this.checkMember();
    return (this.#entered as { machine: Membership }).machine;
  }

  /** Throws `NOT_A_MEMBER` while the node is joining, and `SHUTTING_DOWN` once it has left. */
  checkMember(): void {
    if (this.#isStopped) throw new ClusterError("SHUTTING_DOWN", "This node has left");
    if (this.#entered !== undefined) return;
    throw new ClusterError("NOT_A_MEMBER", "This node is still joining a cluster");
  }

  /** All known members, this node included; none while it joins. */
  members(): Member[] {
    return this.#entered?.machine.members().map((member) => this.#lists.complete(member)) ?? [];
  }

  /** The member with that id, if known. */
  member(id: NodeId): Member | undefined {
    const member = this.#entered?.machine.member(id);
    return member && this.#lists.complete(member);
  }

  /** A member's raw record, if known. Cheaper than `member`, for per-message checks. */
  record(id: NodeId): Readonly<MemberRecord> | undefined {
    return this.#entered?.machine.record(id);
  }

  /** Passes an input to the state machine. */
  step(input: MembershipInput): void {
    if (input.type === "describe") {
      const given = input.tags ?? this.record(this.#context.id)?.tags ?? {};
      input = { ...input, ...this.#lists.describe(given) };
    }
    this.#entered?.runner.input(input);
    if (input.type === "describe" || input.type === "readdress") this.directory.changed();
  }

  /** Sends a message over a member's control connection, best effort. See `PeerPool.send`. */
  send(to: NodeId, message: Message): void {
    const address = this.record(to)?.address;
    if (address !== undefined) this.#peers.send(to, address, message);
  }

  /** Sends a message to every other live member. */
  broadcast(message: Message): void {
    for (const member of this.members()) {
      if (member.isSelf || !isLive(member.state)) continue;
      this.#peers.send(member.id, member.address, message);
    }
  }

  #roundTripTo(to: string): RoundTrip {
    const { machine } = this;
    const member = this.directory.find(to);
    const self = machine.member(this.#context.id);
    return {
      from: self === undefined ? this.#context.id : self.name,
      to: member.name,
      state: member.state,
      roundTripMs: member.isSelf ? 0 : machine.roundTripMs(member.id) ?? null,
    };
  }

  /** Registers a part's fields for the reply to every join. */
  addJoinAnswer(section: JoinAnswerSection): void {
    this.#sections.push(section);
  }

  /** The member list and the registered fields, for the reply to a join. */
  joinAnswer(): { members: MemberRecord[] } {
    const members = joinRecords(this.machine.snapshot(), this.#context.id);
    return Object.assign({ members }, ...this.#sections.map((section) => section.joinAnswer()));
  }

  /** Passes the reply to this node's own join to the registered parts. */
  readJoinAnswer(answer: Readonly<Record<string, unknown>>): void {
    for (const section of this.#sections) section.readJoinAnswer(answer);
  }

  /** Converts a monotonic time, such as `Member.since`, to milliseconds since 1970. */
  wallTimeOf(at: Millis): number {
    const { clock } = this.#context.ports;
    return clock.wallTime() - (clock.now() - at);
  }

  /** This node's Lifeguard health score: 0 (healthy) to 8. */
  get health(): number {
    return this.#entered?.machine.healthScore() ?? 0;
  }

  /** The state machine's counters. */
  get counters(): JsonObject {
    return { ...this.#entered?.machine.counters() };
  }

  /** Metrics for member states, round-trip times and suspicions. */
  *metrics(): Iterable<Metric> {
    const states = { alive: 0, suspect: 0, dead: 0, left: 0 };
    const up = new Map<string, boolean>();
    for (const { id, name, state } of this.members()) {
      states[state]++;
      // Of two members with one name, the live one counts.
      if (state !== "left" || this.#hooks.isVoter(id)) {
        up.set(name, isLive(state) || up.get(name) === true);
      }
    }
    for (const [state, count] of Object.entries(states)) {
      yield ["muster_members", count, { state }];
    }
    const isEachTold = states.alive + states.suspect <= MEMBERS_NAMED;
    // Names may change at each start, so over the limit the oldest dead members are left out.
    let surplus = up.size - MEMBERS_NAMED;
    for (const [name, isUp] of isEachTold ? up : []) {
      if (isUp || --surplus < 0) yield ["muster_member_up", Number(isUp), { name }];
    }
    for (const { name, state, roundTripMs } of isEachTold ? this.members() : []) {
      if (roundTripMs === undefined || !isLive(state)) continue;
      yield ["muster_round_trip_seconds", roundTripMs / 1_000, { name }];
    }
    const counters = this.#entered?.machine.counters();
    if (counters === undefined) return;
    yield ["muster_suspicions_total", counters.falseAlarms, { outcome: "refuted" }];
    yield ["muster_suspicions_total", counters.deaths, { outcome: "dead" }];
  }

  /** Stops the state machine. */
  stop(): void {
    this.#isStopped = true;
    this.#lists.stop();
    for (const timer of this.#relinkTimers) timer.cancel();
    this.#entered?.runner.stop();
  }

  #perform(effect: MembershipEffect): void {
    const peers = this.#peers;
    switch (effect.type) {
      case "send":
        return peers.send(effect.to, effect.address, effect.message, effect.isReconnect);
      case "relink":
        return this.#relink(effect.node);
      case "reach":
        return this.directory.changed();
      case "out-of-reach": {
        const member = this.member(effect.node);
        if (member !== undefined) this.#warn("UNREACHABLE", outOfReachText([member]));
        return;
      }
      case "notify":
        return this.#notify(effect.event);
      case "rejected": {
        const from = this.member(effect.from)?.name ?? effect.from;
        return this.#warn("BAD_MESSAGE", `Rejected what ${from} sent: ${effect.reason}`);
      }
      case "twin":
        return this.onTwin.emit(effect.address);
      case "forced-out":
        return this.#context.fail(new ClusterError(effect.code, effect.reason));
      case "left":
        return this.onLeft.emit();
    }
  }

  /** Warns of a duplicate name in a secured cluster. An unsecured one forces a member out. */
  #checkName({ name, address, isSelf, state }: Member): void {
    if (!this.isSecured || isSelf || !isLive(state)) return;
    const own = this.record(this.#context.id);
    if (own?.name !== name || own.address === address) return;
    this.#warn("NAME_TAKEN", namesakeText(name, [own.address, address]));
  }

  /**
   * Closes the connections to a member that does not answer probes, unless data is arriving. On a
   * slow, busy line a reply is only queued, and a new connection would not help.
   */
  #relink(node: NodeId): void {
    const peers = this.#peers;
    const before = peers.receivedFrom(node);
    const timer = this.#context.ports.clock.setTimer(RELINK_LOOK_MS, () => {
      this.#relinkTimers.delete(timer);
      const received = peers.receivedFrom(node);
      // The count drops if the peer has opened a new connection meanwhile, which should stay.
      if (received > 0 && received !== before) return this.step({ type: "heard", node });
      peers.disconnect(node, "no traffic arrives, although others reach the member");
    });
    this.#relinkTimers.add(timer);
  }

  #listChanged(id: NodeId): void {
    const member = this.member(id);
    if (member?.tags[SERVICES_TAG] === undefined) return;
    this.directory.changed();
    this.onChange.emit({ type: "updated", member, cause: "listed its services", by: [id] });
  }

  #notify(event: MemberEvent): void {
    const { member, type, cause } = event;
    this.#lists.review(member.id);
    this.directory.changed();
    this.onChange.emit({ ...event, member: this.#lists.complete(member) });
    this.#checkName(member);
    const peers = this.#peers;
    if (type === "dead") peers.disconnect(member.id, `${member.name} is dead: ${cause}`);
    if (type === "removed") peers.closeData(member.id, `${member.name} was removed`);
    if (type === "forgotten") peers.forget(member.id, `${member.name} is forgotten`);
    // The newer of two members dials, so that they rarely dial each other at once.
    const isLinkedToAll = (this.#entered?.machine.liveCount() ?? 0) <= LINKS_TO_ALL;
    if (isLive(member.state) && isLinkedToAll && this.#context.id > member.id) {
      peers.connect(member.id, member.address);
    }
  }

  #warn(code: string, message: string): void {
    this.#context.events.emit({ event: "warning", code, message });
  }
}

/**
 * Chooses the records for the reply to a join, so that it fits one frame: this node (`self`) first,
 * then live members, then the rest. The sync after the join brings any others.
 */
export function joinRecords(records: readonly MemberRecord[], self: NodeId): MemberRecord[] {
  const rank = ({ id, state }: MemberRecord) => id === self ? 0 : isLive(state) ? 1 : 2;
  const chosen: MemberRecord[] = [];
  let room = SYNC_BYTES;
  for (const record of records.toSorted((a, b) => rank(a) - rank(b)).slice(0, JOINED_RECORDS)) {
    room -= utf8Bytes(JSON.stringify(record));
    if (room < 0) break;
    chosen.push(record);
  }
  return chosen;
}

import {
  ClusterError,
  type ClusterId,
  invariant,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type JsonObject,
  LINKS_TO_ALL,
  MachineRunner,
  type Message,
  type Metric,
  type Millis,
  type NodeId,
  SEE_NEEDS,
  Signal,
  utf8Bytes,
  withCapabilities,
} from "../core/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { SystemServices } from "../rpc/mod.ts";
import { type Messages, oneHandler, type PeerPool } from "../transport/mod.ts";
import { Directory } from "./directory.ts";
import { namesakeText } from "./namesakes.ts";
import { outOfReachText } from "./reach_notes.ts";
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

/**
 * Fields that a part above membership adds to the answer of a join, so that a newcomer knows at
 * once what the part knows.
 */
export interface JoinAnswerSection {
  /** Writes the fields, when this node lets another one in. */
  joinAnswer(): JsonObject;
  /** Reads the fields, when another node has let this one in. */
  readJoinAnswer(answer: Readonly<Record<string, unknown>>): void;
}

/**
 * Milliseconds for which nothing may come over links that are to be replaced: on a line of 1 Mbit/s
 * that carries a log some 100 kB come.
 */
const RELINK_LOOK_MS: Millis = 1_000;

/** Members up to which the metrics tell of each: more would be a burden to who collects them. */
const MEMBERS_NAMED = 256;

/**
 * Runs the membership machine, and tells subscribers what changes.
 *
 * While the node joins, there is no machine: the list of members is empty, and inputs are ignored.
 */
export class MembershipService {
  /** Its name among the parts. */
  readonly name = "membership";
  /** The messages of SWIM. */
  readonly messages: Messages = oneHandler(MEMBERSHIP_TYPES, {
    from: "member",
    receive: ({ member }, message) => this.step({ type: "message", from: member, message }),
  });
  /** `muster rtt A B` asks A with `muster.rtt` how long its probes of B take. */
  readonly services: SystemServices = {
    "muster.rtt": {
      from: "anyone",
      needs: () => SEE_NEEDS,
      serve: (body) => this.#roundTripTo(body),
    },
  };
  /** A member joined, went or changed. */
  readonly onChange: Signal<[event: MemberEvent]> = new Signal();
  /** Another process may run under this node's id, at that address. */
  readonly onTwin: Signal<[address: string]> = new Signal();
  /** The other members know that this node leaves: it may stop. */
  readonly onLeft: Signal = new Signal();
  /** Finds members by a text that people type, and by the services that they offer. */
  readonly directory: Directory = new Directory(this);
  /**
   * Whether the cluster itself says that a node was removed, where members are not believed that.
   * Set before the node enters a cluster.
   */
  isRemoved: ((node: NodeId) => boolean) | undefined;
  /**
   * Whether the cluster let a node in, as far as this one knows: of others that one member tells of
   * nothing is believed. Set as `isRemoved` is.
   */
  wasLetIn: ((node: NodeId) => boolean) | undefined;
  /** Whether a member has a vote, so that it is missed even after an orderly stop. */
  isVoter: (node: NodeId) => boolean = () => false;
  readonly #context: NodeContext;
  readonly #profile: ProfileName;
  readonly #peers: PeerPool;
  readonly #sections: JoinAnswerSection[] = [];
  /** Set once, by `enter`. */
  #entered: {
    readonly cluster: ClusterId;
    readonly machine: Membership;
    readonly runner: MachineRunner<MembershipInput, MembershipEffect>;
  } | undefined;
  #isStopped = false;

  /** Membership of a node that has not joined yet. */
  constructor(context: NodeContext, profile: ProfileName, peers: PeerPool) {
    this.#context = context;
    this.#profile = profile;
    this.#peers = peers;
    peers.addressBook = {
      addressOf: (node) => this.record(node)?.address,
      hasLeftInOrder: (node) => hasLeftInOrder(this.members(), node),
      isGone: (node) => !isLive(this.record(node)?.state ?? "alive"),
    };
  }

  /**
   * Makes the node a member of a cluster. It is called once in the life of a process.
   *
   * @param self how the node describes itself to the others.
   */
  enter(cluster: ClusterId, self: SelfDescription): void {
    invariant(this.#entered === undefined, "a node enters a cluster once");
    const { clock, random } = this.#context.ports;
    const { isRemoved, wasLetIn } = this;
    const profile = PROFILES[this.#profile];
    const machine = new Membership({ self, profile, random, isRemoved, wasLetIn });
    const perform = (effect: MembershipEffect) => this.#perform(effect);
    const runner = new MachineRunner(clock, machine, { type: "tick" }, perform);
    this.#entered = { cluster, machine, runner };
  }

  /** Begins to probe the other members. */
  joined(): void {
    this.step({ type: "tick" });
  }

  /** Whether members prove who they are with certificates. */
  get isSecured(): boolean {
    return this.isRemoved !== undefined;
  }

  /** The cluster that the node belongs to; `undefined` while it joins. */
  get cluster(): ClusterId | undefined {
    return this.#entered?.cluster;
  }

  /**
   * The membership machine.
   *
   * @throws {ClusterError} as `checkMember`.
   */
  get machine(): Membership {
    this.checkMember();
    return (this.#entered as { machine: Membership }).machine;
  }

  /**
   * Checks that the node is a member.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while it joins, `SHUTTING_DOWN` once it has left.
   */
  checkMember(): void {
    if (this.#isStopped) throw new ClusterError("SHUTTING_DOWN", "This node has left");
    if (this.#entered !== undefined) return;
    throw new ClusterError("NOT_A_MEMBER", "This node is still joining a cluster");
  }

  /** All known members, this node included; none while it joins. */
  members(): Member[] {
    return this.#entered?.machine.members() ?? [];
  }

  /** The member of that id; `undefined` when none is known. */
  member(id: NodeId): Member | undefined {
    return this.#entered?.machine.member(id);
  }

  /**
   * What is believed of a member; `undefined` when it is not known. Costs less than `member`: for
   * what is asked with every message.
   */
  record(id: NodeId): Readonly<MemberRecord> | undefined {
    return this.#entered?.machine.record(id);
  }

  /** Gives the membership machine an input. */
  step(input: MembershipInput): void {
    if (input.type === "describe") {
      const own = this.record(this.#context.id);
      const { tags = own?.tags ?? {}, services = own?.services ?? [] } = input;
      const fitted = withCapabilities(tags, services);
      if (Object.keys(fitted).length !== Object.keys(tags).length) {
        input = { ...input, tags: fitted };
      }
    }
    this.#entered?.runner.input(input);
    if (input.type === "describe" || input.type === "readdress") this.directory.changed();
  }

  /** Sends a message over a member's control link, best effort: see `PeerPool.send`. */
  send(to: NodeId, message: Message): void {
    const address = this.record(to)?.address;
    if (address !== undefined) this.#peers.send(to, address, message);
  }

  /** Sends a message to every other live member, each over its control link. */
  broadcast(message: Message): void {
    for (const member of this.members()) {
      if (member.isSelf || !isLive(member.state)) continue;
      this.#peers.send(member.id, member.address, message);
    }
  }

  #roundTripTo(body: Json): Json {
    const to = isJsonObject(body) ? body["to"] : undefined;
    if (!isNonEmptyString(to, 300)) {
      throw new ClusterError("BAD_REQUEST", '"muster.rtt" takes {"to": NODE}');
    }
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

  /** Adds a part above that contributes fields to every answer to a join. */
  addJoinAnswer(section: JoinAnswerSection): void {
    this.#sections.push(section);
  }

  /** What a node that is let in gets to know: members, and the fields of the parts above. */
  joinAnswer(): { members: MemberRecord[] } {
    const members = joinRecords(this.machine.snapshot(), this.#context.id);
    return Object.assign({ members }, ...this.#sections.map((section) => section.joinAnswer()));
  }

  /** Gives the answer to this node's own join to the parts above. */
  readJoinAnswer(answer: Readonly<Record<string, unknown>>): void {
    for (const section of this.#sections) section.readJoinAnswer(answer);
  }

  /**
   * Converts a time of the node's monotonic clock, as members' records have it, to milliseconds
   * since 1970.
   */
  wallTimeOf(at: Millis): number {
    const { clock } = this.#context.ports;
    return clock.wallTime() - (clock.now() - at);
  }

  /** How badly this node itself keeps up: 0 (healthy) to 8. */
  get health(): number {
    return this.#entered?.machine.healthScore() ?? 0;
  }

  /** The counters of the machine. */
  get counters(): JsonObject {
    return { ...this.#entered?.machine.counters() };
  }

  /** Who lives, and what came of suspicions. */
  *metrics(): Iterable<Metric> {
    const states = { alive: 0, suspect: 0, dead: 0, left: 0 };
    const up = new Map<string, boolean>();
    for (const { id, name, state } of this.members()) {
      states[state]++;
      // Of two members with one name, the live one counts.
      if (state !== "left" || this.isVoter(id)) {
        up.set(name, isLive(state) || up.get(name) === true);
      }
    }
    for (const [state, count] of Object.entries(states)) {
      yield ["muster_members", count, { state }];
    }
    const isEachTold = states.alive + states.suspect <= MEMBERS_NAMED;
    // Machines may have a new name at each start: those that died first give way, and none that
    // lives.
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

  /** Ends the machine: it gets no more inputs. */
  stop(): void {
    this.#isStopped = true;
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

  /** In a plain cluster one of two members that have one name is forced out. */
  #checkName({ name, address, isSelf, state }: Member): void {
    if (!this.isSecured || isSelf || !isLive(state)) return;
    const own = this.record(this.#context.id);
    if (own?.name !== name || own.address === address) return;
    this.#warn("NAME_TAKEN", namesakeText(name, [own.address, address]));
  }

  /**
   * Closes the links to a member that does not answer over them, unless something comes. Where a
   * slow line carries much an answer waits behind all that, and it would again over a new link.
   */
  #relink(node: NodeId): void {
    const peers = this.#peers;
    const before = peers.receivedFrom(node);
    this.#context.ports.clock.setTimer(RELINK_LOOK_MS, () => {
      if (this.#isStopped) return;
      const received = peers.receivedFrom(node);
      // It is less where the other side has opened a new link meanwhile, which is to stay.
      if (received > 0 && received !== before) return this.step({ type: "heard", node });
      peers.disconnect(node, "no traffic arrives, although others reach the member");
    });
  }

  #notify(event: MemberEvent): void {
    const { member, type, cause } = event;
    this.directory.changed();
    this.onChange.emit(event);
    this.#checkName(member);
    const peers = this.#peers;
    if (type === "dead") peers.disconnect(member.id, `${member.name} is dead: ${cause}`);
    if (type === "removed") peers.closeData(member.id, `${member.name} was removed`);
    if (type === "forgotten") peers.forget(member.id, `${member.name} is forgotten`);
    // Of two members the newer one dials, so that they seldom dial each other at the same time.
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
 * Chooses the member records that a node gets with the answer to its join, so that the answer fits
 * one frame: the answering node first, then live members, then those that are gone. The exchange of
 * views that follows the join brings the rest.
 *
 * @param self the node that answers.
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

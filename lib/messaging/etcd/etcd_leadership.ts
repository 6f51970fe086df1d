import {
  type Electorate,
  HANDOVER_MS,
  type LeaderInfo,
  type Leadership,
  leadershipMessage,
  type MemberDepartures,
  type MissingVoters,
  offerTransfer,
  parseLeadership,
  type StateOwner,
  TRANSFER_SERVICE,
  type VoterNames,
} from "../../cluster/consensus/mod.ts";
import {
  ClusterError,
  type ClusterId,
  type JsonObject,
  type Metric,
  type Millis,
  type NodeId,
  Signal,
  sleep,
  type Timer,
} from "../../base/core/mod.ts";
import type { EtcdClient } from "../../base/etcd_protocol/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import { isLive, isObserver, type ProfileName } from "../../cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls, SystemServices } from "../../base/rpc/mod.ts";
import type { Messages } from "../../base/transport/mod.ts";
import type { MemberRole } from "../../base/wire/mod.ts";
import type { EtcdEngine, LeaderKey } from "./engine/mod.ts";
import type { TableKind } from "../../cluster/state/store/mod.ts";
import { endpointNotes, isSilent } from "./endpoint_notes.ts";
import { LEADER_LEASE_MS } from "./timing.ts";

/** Milliseconds to wait for gossip about an unknown master before contacting it. */
const MEET_MS = 1_000;

/** Minimum milliseconds between checks of etcd's health: clients may poll `status` constantly. */
const LOOK_MS = 2_000;

/** The etcd backend's shared objects. */
export interface EtcdDependencies {
  /** The etcd client. */
  readonly client: EtcdClient;
  /** The state engine. */
  readonly engine: EtcdEngine;
  /** The cluster's key prefix. */
  readonly prefix: string;
  /** The extension tables that this node supports. */
  readonly tables: readonly TableKind[];
}

/** Leadership with the etcd backend: the member that holds the key is the master. */
export class EtcdLeadership implements Leadership {
  /** Its section of `status`, instead of `consensus`. */
  readonly name = "engine";
  readonly stateIn = "etcd";
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]> =
    new Signal();
  readonly onLeading: Signal<[isLeading: boolean]> = new Signal();
  readonly onApplied: Signal = new Signal();
  readonly electorate: Electorate;
  /** Every member can read etcd directly. */
  readonly hasCopyHere = true;
  readonly counts = undefined;
  /** There is no quorum to preserve: a departing master just hands over. */
  readonly departures: MemberDepartures = {
    mayLeave: () => Promise.resolve(),
    leave: (_, withinMs) => this.#resign(withinMs),
    remove: (node) => this.#depose(node),
  };
  readonly messages: Messages = {
    "master": {
      from: "member",
      receive: ({ member }, told) => this.leaderTold(member, told),
    },
  };
  readonly services: SystemServices = offerTransfer((to) => this.#handOver(to));
  readonly #context: NodeContext;
  readonly #names: VoterNames;
  readonly #membership: MembershipService;
  readonly #rpc: MemberCalls;
  readonly #client: EtcdClient;
  readonly #state: EtcdEngine;
  readonly #prefix: string;
  readonly #tables: readonly TableKind[];
  readonly #meetTimers = new Set<Timer>();
  readonly #leaderKey: LeaderKey;
  #view: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };
  #isLeading = false;
  #looking: Promise<void> | undefined;
  #lookAgainAt: Millis = -Infinity;

  /** @param names the names of members that membership does not know. */
  constructor(
    context: NodeContext,
    profile: ProfileName,
    names: VoterNames,
    membership: MembershipService,
    rpc: MemberCalls,
    { client, engine, prefix, tables }: EtcdDependencies,
    electorate: Electorate,
  ) {
    this.electorate = electorate;
    this.#context = context;
    this.#names = names;
    this.#membership = membership;
    this.#rpc = rpc;
    this.#client = client;
    this.#state = engine;
    this.#prefix = prefix;
    this.#tables = tables;
    this.#leaderKey = engine.leaderKey({
      // A getter, since the address is not known yet and may change.
      get self() {
        return context.self;
      },
      ttlMs: LEADER_LEASE_MS[profile],
    });
    this.#leaderKey.onChange.subscribe((view, _, reason) => this.#heard(view, reason));
    membership.onChange.subscribe(({ member, previous }) => {
      const { view } = this.#leaderKey;
      const isMet = previous === undefined && member.id === view.leader;
      if (isMet) this.#heard(view, "reported by etcd");
    });
  }

  get view(): LeaderInfo {
    return this.#view;
  }

  get leader(): NodeId | undefined {
    const { leader } = this.#view;
    const member = leader === undefined ? undefined : this.#membership.member(leader);
    return member !== undefined && isLive(member.state) ? leader : undefined;
  }

  get isLeading(): boolean {
    return this.#leaderKey.isLeading;
  }

  roleOf(node: NodeId): MemberRole {
    if (node === this.leader) return "master";
    const member = this.#membership.member(node);
    return member !== undefined && isObserver(member) ? "observer" : "member";
  }

  nameOf(node: NodeId): string {
    return this.#names.of(node, this.#membership.member(node)).name;
  }

  /** No member can lead while etcd is unreachable. */
  isMajorityDead(): boolean {
    return isSilent(this.#client.endpoints());
  }

  missingVoters(): MissingVoters {
    return { silent: [], left: [] };
  }

  notes(): string[] {
    return endpointNotes(this.#client.endpoints(), this.leader === undefined);
  }

  async claim(cluster: ClusterId): Promise<StateOwner> {
    const where = `The prefix "${this.#prefix}" in etcd`;
    const owner = await this.#state.start();
    await this.#checkTables(where);
    if (owner === undefined || owner === cluster) {
      await this.#state.claim(cluster);
      return { cluster, where };
    }
    return { cluster: owner, where, master: await this.#leaderKey.holder() };
  }

  /**
   * Throws `OTHER_CLUSTER` if etcd has a table that this node lacks: without the security table, it
   * would expose a secured cluster's state to everyone.
   */
  async #checkTables(where: string): Promise<void> {
    const known = new Set(this.#tables.map(({ name }) => name));
    const strange = (await this.#state.tables()).find((name) => !known.has(name));
    if (strange === undefined) return;
    throw new ClusterError(
      "OTHER_CLUSTER",
      `${where} has the table "${strange}" of a secured cluster, which this node would not ` +
        "enforce: join that cluster with --token, or use a different --state prefix",
    );
  }

  expect(told: LeaderInfo): void {
    this.#view = told;
  }

  /**
   * etcd is authoritative. A member's message counts only if its term is newer, or if the master
   * says that it has stepped down, which it knows before its key is gone.
   */
  leaderTold(from: NodeId, message: JsonObject): void {
    const told = parseLeadership(message);
    const { id } = this.#context;
    if (told === undefined || told.leader === id || this.#view.leader === id) return;
    const { leader, term } = this.#view;
    const isOver = told.leader === undefined && from === leader && told.term === term;
    if (isOver || told.term > Math.max(term, this.#leaderKey.view.term)) {
      this.#adopt(told, "announced by the master");
    }
  }

  /** Starts campaigning, unless this node is an observer. */
  joined(): void {
    const { id } = this.#context;
    this.#leaderKey.start();
    const self = this.#membership.member(id);
    if (self !== undefined && isObserver(self)) void this.#leaderKey.resign();
  }

  stop(): void {
    this.#leaderKey.stop();
    for (const timer of this.#meetTimers) timer.cancel();
  }

  link(node: NodeId, what: "link-made" | "link-broken"): void {
    if (what === "link-made" && this.isLeading) {
      this.#membership.send(node, leadershipMessage(this.#view));
    }
  }

  /** Only etcd decides who leads, whether or not the master responds. */
  reportFailure(): void {}

  async look(): Promise<void> {
    const now = this.#context.ports.clock.now();
    if (now >= this.#lookAgainAt) {
      this.#lookAgainAt = now + LOOK_MS;
      this.#looking = this.#client.examine();
    }
    await this.#looking;
  }

  /** etcd's identity and the state of its endpoints. */
  status(): JsonObject | null {
    return this.#state.status();
  }

  *metrics(): Iterable<Metric> {
    yield ["muster_is_master", Number(this.isLeading)];
    yield ["muster_term", this.#view.term];
    yield ["muster_quorum", Number(!this.isMajorityDead())];
  }

  /** @throws {ClusterError} `BAD_REQUEST` if that member cannot lead. */
  async #handOver(to: NodeId | undefined): Promise<NodeId> {
    const heir = to === undefined ? undefined : this.#membership.member(to);
    if (to !== undefined && (heir?.state !== "alive" || isObserver(heir))) {
      const flaw = heir === undefined
        ? "no member"
        : isLive(heir.state) && isObserver(heir)
        ? "an observer"
        : heir.state;
      throw new ClusterError("BAD_REQUEST", `${this.nameOf(to)} is ${flaw}, and cannot lead`);
    }
    return await this.#leaderKey.transfer(to);
  }

  /** Steps down, so that another member need not wait for the lease to expire. */
  async #resign(withinMs: Millis): Promise<void> {
    const { clock } = this.#context.ports;
    const over = new AbortController();
    const resigned = this.#leaderKey.resign().finally(() => over.abort());
    await Promise.race([resigned, sleep(clock, Math.max(0, withinMs), over.signal)]);
  }

  /** Asks a master being removed to hand over. An unresponsive one leads until its lease ends. */
  async #depose(node: NodeId): Promise<void> {
    if (node !== this.leader) return;
    const request = { service: TRANSFER_SERVICE.name, body: {}, timeoutMs: HANDOVER_MS };
    await this.#rpc.call(node, request).catch(() => {});
  }

  /** The keys in etcd changed, which overrides whatever members announced. */
  #heard({ leader, term }: Pick<LeaderInfo, "leader" | "term">, reason: string): void {
    const isStranger = leader !== undefined && this.#membership.member(leader) === undefined;
    const known = isStranger ? undefined : leader;
    if (known !== this.#view.leader || (known !== undefined && term !== this.#view.term)) {
      this.#adopt({ leader: known, term, voters: [], learners: [] }, reason);
    }
    if (!isStranger) return;
    const timer = this.#context.ports.clock.setTimer(MEET_MS, () => {
      this.#meetTimers.delete(timer);
      this.#meet(leader).catch(() => {});
    });
    this.#meetTimers.add(timer);
  }

  /**
   * Introduces an unknown master to membership. Two nodes may have started on the same etcd without
   * finding each other.
   */
  async #meet(leader: NodeId): Promise<void> {
    const isStranger = () => this.#membership.member(leader) === undefined;
    if (this.#context.phase !== "member" || !isStranger()) return;
    const holder = await this.#leaderKey.holder();
    if (holder?.id !== leader || holder.address === this.#context.self.address) return;
    const record = { ...holder, incarnation: 1, state: "alive", tags: {}, services: [] };
    if (isStranger()) this.#membership.step({ type: "join", members: [record] });
  }

  #adopt(view: LeaderInfo, reason: string): void {
    const previous = this.#view;
    const { id } = this.#context;
    this.#view = view;
    this.onChange.emit(view, previous, reason);
    const isLeading = view.leader === id;
    if (isLeading || previous.leader === id) this.#membership.broadcast(leadershipMessage(view));
    if (isLeading === this.#isLeading) return;
    this.#isLeading = isLeading;
    this.onLeading.emit(isLeading);
  }
}

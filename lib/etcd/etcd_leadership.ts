import {
  type Electorate,
  HANDOVER_MS,
  type LeaderInfo,
  type Leadership,
  leadershipMessage,
  type MemberDepartures,
  type MissingVoters,
  parseLeadership,
  type StateOwner,
  TRANSFER_SERVICE,
  type VoterNames,
} from "../consensus/mod.ts";
import {
  ClusterError,
  type ClusterId,
  isJsonObject,
  isNonEmptyString,
  type JsonObject,
  type Metric,
  type Millis,
  type NodeId,
  OPERATE_NEEDS,
  Signal,
  sleep,
} from "../core/mod.ts";
import type { EtcdClient } from "./protocol/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive, isObserver, type ProfileName } from "../membership/swim/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { MemberCalls, SystemServices } from "../rpc/mod.ts";
import type { Messages } from "../transport/mod.ts";
import type { MemberRole } from "../wire/mod.ts";
import type { EtcdEngine, LeaderKey } from "./engine/mod.ts";
import type { TableKind } from "../state/store/mod.ts";
import { endpointNotes, isSilent } from "./endpoint_notes.ts";
import { LEADER_LEASE_MS } from "./timing.ts";

/** Milliseconds that gossip has to tell of a master before it is looked for. */
const MEET_MS = 1_000;

/** Milliseconds between two looks at how etcd is: programs may ask for the status all the time. */
const LOOK_MS = 2_000;

/** The etcd that a node's parts stand on. */
export interface EtcdGround {
  /** The way to it. */
  readonly client: EtcdClient;
  /** The state there. */
  readonly engine: EtcdEngine;
  /** What all keys of the cluster begin with. */
  readonly prefix: string;
  /** The further tables that this node knows. */
  readonly tables: readonly TableKind[];
}

/** Who leads a cluster whose state is on etcd: whichever member has the key there. */
export class EtcdLeadership implements Leadership {
  /** Its section of `status`, in the place of `consensus`. */
  readonly name = "engine";
  readonly stateIn = "etcd";
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]> =
    new Signal();
  readonly onLeading: Signal<[isLeading: boolean]> = new Signal();
  readonly onApplied: Signal = new Signal();
  readonly electorate: Electorate = { mayVote: () => true, isLeftBelieved: true };
  /** What etcd has is read from here as well as from anywhere. */
  readonly hasCopyHere = true;
  readonly counts = undefined;
  /** Nobody needs another's vote: a master that goes lets the next one lead. */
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
  readonly services: SystemServices = {
    [TRANSFER_SERVICE]: {
      from: "anyone",
      needs: () => OPERATE_NEEDS,
      serve: async (body) => {
        const to = isJsonObject(body) && isNonEmptyString(body["to"], 64) ? body["to"] : undefined;
        return await this.#handOver(to);
      },
    },
  };
  readonly #context: NodeContext;
  readonly #names: VoterNames;
  readonly #membership: MembershipService;
  readonly #rpc: MemberCalls;
  readonly #client: EtcdClient;
  readonly #state: EtcdEngine;
  readonly #prefix: string;
  readonly #tables: readonly TableKind[];
  readonly #leaderKey: LeaderKey;
  #view: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };
  #isLeading = false;
  #looking: Promise<void> | undefined;
  #lookAgainAt: Millis = -Infinity;

  /**
   * Knows of nobody who leads yet.
   *
   * @param names what members are called that membership does not know.
   */
  constructor(
    context: NodeContext,
    profile: ProfileName,
    names: VoterNames,
    membership: MembershipService,
    rpc: MemberCalls,
    { client, engine, prefix, tables }: EtcdGround,
  ) {
    this.#context = context;
    this.#names = names;
    this.#membership = membership;
    this.#rpc = rpc;
    this.#client = client;
    this.#state = engine;
    this.#prefix = prefix;
    this.#tables = tables;
    this.#leaderKey = engine.leaderKey({
      // Its address is not known yet, and may change.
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

  /** Nobody can lead while etcd is silent. */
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
   * A node that does not know the tokens of a secured cluster would open its state to everybody.
   *
   * @throws {ClusterError} `OTHER_CLUSTER`.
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
   * The keys in etcd are the truth: news is only what is newer than they were last, and that a
   * master no longer leads, which it knows before its key is gone.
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

  /** Stands for the master's part, unless it is an observer. */
  joined(): void {
    const { id } = this.#context;
    this.#leaderKey.start();
    const self = this.#membership.member(id);
    if (self !== undefined && isObserver(self)) void this.#leaderKey.resign();
  }

  stop(): void {
    this.#leaderKey.stop();
  }

  link(node: NodeId, what: "link-made" | "link-broken"): void {
    if (what === "link-made" && this.isLeading) {
      this.#membership.send(node, leadershipMessage(this.#view));
    }
  }

  /** Who leads is as etcd said last, whether it answers or not. */
  reportFailure(): void {}

  async look(): Promise<void> {
    const now = this.#context.ports.clock.now();
    if (now >= this.#lookAgainAt) {
      this.#lookAgainAt = now + LOOK_MS;
      this.#looking = this.#client.examine();
    }
    await this.#looking;
  }

  /** Which etcd it is, and how each of its endpoints is. */
  status(): JsonObject | null {
    return this.#state.status();
  }

  *metrics(): Iterable<Metric> {
    yield ["muster_is_master", Number(this.isLeading)];
    yield ["muster_term", this.#view.term];
    yield ["muster_quorum", Number(!this.isMajorityDead())];
  }

  /** @throws {ClusterError} `BAD_REQUEST` when that member cannot lead. */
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

  /** Lets another lead at once, instead of when the lease ends. */
  async #resign(withinMs: Millis): Promise<void> {
    const { clock } = this.#context.ports;
    const over = new AbortController();
    const resigned = this.#leaderKey.resign().finally(() => over.abort());
    await Promise.race([resigned, sleep(clock, Math.max(0, withinMs), over.signal)]);
  }

  /**
   * Makes a master that is to be removed hand over. One that does not answer leads until its end.
   */
  async #depose(node: NodeId): Promise<void> {
    if (node !== this.leader) return;
    const request = { service: TRANSFER_SERVICE, body: {}, timeoutMs: HANDOVER_MS };
    await this.#rpc.call(node, request).catch(() => {});
  }

  /** The keys in etcd changed: whatever members said before is void. */
  #heard({ leader, term }: Pick<LeaderInfo, "leader" | "term">, reason: string): void {
    const isStranger = leader !== undefined && this.#membership.member(leader) === undefined;
    const known = isStranger ? undefined : leader;
    if (known !== this.#view.leader || (known !== undefined && term !== this.#view.term)) {
      this.#adopt({ leader: known, term, voters: [], learners: [] }, reason);
    }
    if (!isStranger) return;
    this.#context.ports.clock.setTimer(MEET_MS, () => void this.#meet(leader).catch(() => {}));
  }

  /**
   * Has membership look for a master that it has never heard of: two nodes may have gone on with
   * one state, each for itself, while neither found the other.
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

import type { JsonObject, Metric, Millis, NodeId, Signal } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { hasCrashed, isLive, type ProfileName } from "../membership/swim/mod.ts";
import type { ClusterIdentity, NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls, SystemServices } from "../../base/rpc/mod.ts";
import {
  type MessageHandler,
  type Messages,
  oneHandler,
  type PeerPool,
} from "../../base/transport/mod.ts";
import type { MemberRole } from "../../base/wire/mod.ts";
import { AutopilotRunner, type Electorate } from "./autopilot_runner.ts";
import { Departures } from "./departures.ts";
import { Divergence } from "./divergence.ts";
import { secondCopyOf, type SecondCopyView } from "./copies.ts";
import { FolderWatch } from "./folder_watch.ts";
import { LeaderDiscovery } from "./leader_discovery.ts";
import {
  isOfCluster,
  lagsOf,
  type LeaderInfo,
  parseLeadership,
  viewStatus,
} from "./leader_info.ts";
import { LeaderTracker } from "./leader_tracker.ts";
import type { Leadership } from "./leadership.ts";
import { LAGGING_DISK_MS, LEAVING_GRACE_MS } from "./limits.ts";
import { memberServices } from "./member_services.ts";
import { type MissingVoters, missingVoters, silentSince } from "./missing_voters.ts";
import { type PaceAdvice, PaceWatch } from "./pace.ts";
import { quorumWarnings } from "./quorum_warnings.ts";
import { CONSENSUS_MESSAGE_TYPES, type Counts, type LogEnd } from "./raft/mod.ts";
import { RaftNode } from "./raft_node.ts";
import { Release } from "./release.ts";
import type { ReplicatedMachine } from "./replicated_machine.ts";
import { SpaceWatch } from "./space_watch.ts";
import { type StallReport, StallWatch } from "./stall_watch.ts";
import { CONSENSUS_TIMING } from "./timing.ts";
import { VoterDrain } from "./voter_drain.ts";
import type { VoterName, VoterNames } from "./voter_names.ts";
import { VoterRestart } from "./voter_restart.ts";

/** The {@linkcode Leadership} of the embedded backend: the members run Raft themselves. */
export class ConsensusService implements Leadership {
  /** Its section of `status`. */
  readonly name = "consensus";
  /** Emitted when the master, the voters or the replication level changes. */
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]>;
  /** Emitted when this node gains or loses leadership. */
  readonly onLeading: Signal<[isLeading: boolean]>;
  /** Emitted after committed entries are applied. */
  readonly onApplied: Signal;
  /** Takes away a voter's vote before it leaves or is removed. */
  readonly departures: Departures;
  /** Prepares this voter for a restart. */
  readonly restart: NonNullable<Leadership["restart"]>;
  /** Which members may vote. */
  readonly electorate: Electorate;
  readonly #context: NodeContext;
  readonly #names: VoterNames;
  readonly #membership: MembershipService;
  readonly #raft: RaftNode;
  readonly #autopilot: AutopilotRunner;
  readonly #leaders: LeaderTracker;
  readonly #divergence: Divergence;
  readonly #discovery: LeaderDiscovery;
  readonly #release: Release;
  readonly #folder: FolderWatch;
  readonly #space: SpaceWatch;
  readonly #pace: PaceWatch;
  readonly #stalls: StallWatch;

  /** Creates the service. `names` covers voters that membership does not know. */
  constructor(
    context: NodeContext,
    profile: ProfileName,
    names: VoterNames,
    membership: MembershipService,
    peers: PeerPool,
    rpc: MemberCalls,
    electorate: Electorate,
  ) {
    this.electorate = electorate;
    const timing = CONSENSUS_TIMING[profile];
    const patienceMs = timing.autopilot.deadMs + LEAVING_GRACE_MS;
    const raft = new RaftNode(context, membership, peers, rpc, timing);
    const { ports: { clock } } = context;
    const autopilot = new AutopilotRunner(
      clock,
      membership,
      this.electorate,
      raft,
      timing.autopilot,
    );
    const leaders = new LeaderTracker(context, names, membership, raft);
    const drain = new VoterDrain(context, membership, leaders, autopilot);
    this.#context = context;
    this.#names = names;
    this.#membership = membership;
    this.#raft = raft;
    this.#autopilot = autopilot;
    this.#leaders = leaders;
    this.#divergence = new Divergence(context, membership, raft);
    this.#discovery = new LeaderDiscovery(context, membership, leaders, raft);
    this.#release = new Release(context, leaders, raft, autopilot, rpc, patienceMs);
    this.#folder = new FolderWatch(context, membership);
    this.#space = new SpaceWatch(context, membership, raft);
    this.#stalls = new StallWatch(context, membership, leaders, raft);
    this.#pace = new PaceWatch(context, profile, membership, leaders, raft, this.#stalls);
    this.departures = new Departures(context, membership, leaders, drain, this.#release);
    this.restart = new VoterRestart(context, membership, leaders, raft);
    this.onChange = leaders.onChange;
    this.onLeading = raft.onLeading;
    this.onApplied = raft.onApplied;

    raft.onRejected.subscribe((from, reason) => {
      const message = `Rejected what ${this.nameOf(from)} sent: ${reason}`;
      context.events.emit({ event: "warning", code: "BAD_MESSAGE", message });
    });
    raft.onContradiction.subscribe((found) => this.#divergence.contradicted(found));
    membership.onChange.subscribe(({ member: { id, state }, previous }) => {
      if (!isLive(state) && raft.isLeader) raft.step({ type: "node-gone", node: id });
      // Membership now closes the connections to a crashed member, so a node that was still reading
      // its backlog of appends would never see them break.
      if (hasCrashed(membership.record(id))) raft.step({ type: "link-broken", node: id });
      const isBack = isLive(state) && previous !== undefined && !isLive(previous);
      if (isBack) leaders.tell(id);
    });
    leaders.onChange.subscribe(({ leader, term }) => {
      if (leader !== undefined) raft.counts.leads(term);
    });
    // A leaving voter rechecks at once whether it may go.
    membership.onChange.subscribe(() => drain.changed());
    raft.onReconfigured.subscribe(() => drain.changed());
    leaders.onChange.subscribe(() => drain.changed());
  }

  /** Sets the replicated state machine. Call once, before the node starts. */
  attach(machine: ReplicatedMachine): void {
    this.#raft.attach(machine);
  }

  /** Adopts the leader information from the reply to this node's join. */
  expect(told: LeaderInfo): void {
    this.#leaders.expect(told);
  }

  /**
   * Starts Raft. A founder is the leader when this returns.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if the stored snapshot is incomplete.
   */
  joined({ isFounder }: ClusterIdentity): void {
    this.#raft.start(isFounder);
    this.#autopilot.start();
    this.#discovery.start();
    this.#pace.start();
    this.#folder.start();
  }

  /** Stops Raft and fails all pending requests. */
  stop(): void {
    this.#folder.stop();
    this.#space.stop();
    this.#pace.stop();
    this.departures.stop();
    this.#discovery.stop();
    this.#raft.stop();
    this.#autopilot.stop();
  }

  /**
   * This node's Raft instance.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while the node is joining.
   */
  get raft(): RaftNode {
    this.#raft.checkStarted();
    return this.#raft;
  }

  /** Whether this node is the leader right now. */
  get isLeading(): boolean {
    return this.#raft.isLeader;
  }

  /** Whether this node is a voter or learner, and so has a copy of the state. */
  get hasCopyHere(): boolean {
    return this.#raft.hasState;
  }

  /** Whether this node's copy may have stopped following the master's, because of its disk. */
  get mayLag(): boolean {
    return this.#raft.diskWaitMs >= LAGGING_DISK_MS && this.leader !== undefined && !this.isLeading;
  }

  /** The master and voters, as far as this node knows. */
  get view(): LeaderInfo {
    return this.#leaders.view;
  }

  /** The master, unless it is dead. */
  get leader(): NodeId | undefined {
    return this.#leaders.leader;
  }

  /** Whether Raft on this node has a leader. */
  get hasRaftLeader(): boolean {
    return this.raft.hasState && this.raft.status().leader !== undefined;
  }

  /** Where this node's log ends, if it has one. */
  get logEnd(): LogEnd | undefined {
    if (!this.raft.hasState) return undefined;
    const { lastIndex, lastTerm } = this.raft.status();
    return { lastIndex, lastTerm };
  }

  /** The replication level that the current master last reported. */
  get counts(): Counts | undefined {
    return this.#leaders.counts;
  }

  /**
   * Checks that the replicas can store more blobs. The leader calls it before it proposes them.
   *
   * @throws {ClusterError} `NO_SPACE` when one cannot.
   */
  checkRoom(bytes: number): void {
    const { voters, learners } = this.view;
    this.#space.check(bytes, [...voters, ...learners]);
  }

  /** A member's role in consensus. */
  roleOf(node: NodeId): MemberRole {
    return this.#leaders.roleOf(node);
  }

  /** A member's current or last known name. */
  nameOf(node: NodeId): string {
    return this.#leaders.nameOf(node);
  }

  /** Whether the live voters, according to membership, are fewer than a majority. */
  isMajorityDead(): boolean {
    return this.#leaders.isMajorityDead;
  }

  /** The voters that cannot be reached. */
  missingVoters(): MissingVoters {
    return missingVoters({
      self: this.#context.id,
      voters: this.view.voters,
      names: this.#names,
      member: (voter) => this.#membership.member(voter),
      members: this.#membership.members(),
      unheard: this.hasCopyHere ? this.raft.status().missingVoters : [],
      isYoung: this.#leaders.startupGrace.isYoung,
    });
  }

  /** On the leader: the voters silent since `since`, if there is no majority without them. */
  silentSince(since: Millis): VoterName[] {
    if (!this.hasCopyHere) return [];
    const silent = silentSince(this.#raft.status(), since, this.#context.ports.clock.now());
    return silent.map((id) => this.#names.of(id, this.#membership.member(id)));
  }

  /** The live voters and learners, with this node first if it is one. */
  replicas(): NodeId[] {
    const { id } = this.#context;
    const all = [...this.view.voters, ...this.view.learners];
    const live = all.filter((node) => this.#membership.member(node)?.state === "alive")
      .toSorted((a, b) => Number(this.#stalls.isBlocked(a)) - Number(this.#stalls.isBlocked(b)));
    return this.hasCopyHere ? [id, ...live.filter((node) => node !== id)] : live;
  }

  /** Whether a live member, possibly this one, has a readable copy of the state. */
  hasCopy(): boolean {
    return this.replicas().some((node) => node !== this.#context.id || this.raft.readiness.isReady);
  }

  /** Describes this node's second copy, if it is the durable learner of a single voter. */
  secondCopy(): SecondCopyView | undefined {
    const { id, store } = this.#context;
    const isDurable = store.isDurable && store.isRemoved !== true;
    const status = this.raft.status();
    const { told } = this.#leaders;
    return secondCopyOf({ id, isDurable, status, told, nameOf: (node) => this.nameOf(node) });
  }

  /** Advice for a replica whose round trips to the voters are too long for its profile. */
  paceAdvice(): PaceAdvice | undefined {
    return this.#pace.advice();
  }

  /** The current warnings about the replicas' CPUs and disks. */
  stallNotes(): string[] {
    return this.#stalls.notes();
  }

  /** The latest warnings about the replicas' CPUs and disks. */
  get stalls(): readonly StallReport[] {
    return this.#stalls.reports;
  }

  /** Warnings for `status` about quorum, departures, storage and latency. */
  notes(): string[] {
    const { leader, view: { voters, learners }, counts, departures } = this;
    const pace = this.#pace.confirmedAdvice();
    return [
      ...quorumWarnings({
        members: this.#membership.members(),
        leader,
        voters,
        learners,
        missing: this.missingVoters(),
        hasCopy: this.hasCopy(),
        counts,
        second: this.secondCopy(),
      }),
      ...departures.notes,
      ...this.#folder.notes(),
      ...this.#space.notes(),
      ...this.#stalls.notes(),
      ...(pace === undefined ? [] : [pace.text]),
    ];
  }

  /** This node's log position and the followers' lag; `null` while joining. */
  status(): JsonObject | null {
    if (this.#membership.cluster === undefined) return null;
    if (!this.hasCopyHere) return { role: "member", term: this.view.term };
    const status = viewStatus(this.raft.status(), this.view, (node) => this.nameOf(node));
    const blockedBy = this.#stalls.blockers().map((node) => this.nameOf(node));
    return blockedBy.length === 0 ? status : { ...status, blockedBy };
  }

  /** Metrics for leadership, log position and commit latency. */
  *metrics(): Iterable<Metric> {
    const { view, leader } = this;
    const isLeader = leader === this.#context.id;
    const status = this.hasCopyHere ? this.#raft.status() : undefined;
    const hasQuorum = status?.hasQuorum ?? (leader !== undefined && !this.isMajorityDead());
    yield ["muster_is_master", Number(isLeader)];
    yield ["muster_term", view.term];
    yield ["muster_quorum", Number(hasQuorum)];
    yield* this.#raft.counts.metrics();
    if (status === undefined) return;
    yield* this.#space.metrics();
    yield ["muster_commit_index", status.commitIndex];
    yield ["muster_applied_index", status.appliedIndex];
    for (const [name, lag] of isLeader ? lagsOf(status, view, (id) => this.nameOf(id)) : []) {
      yield ["muster_follower_lag_entries", lag, { name }];
    }
  }

  /** Handles a connection change. A leader announces itself, which exposes a second leader. */
  link(node: NodeId, what: "link-made" | "link-broken"): void {
    this.#raft.step({ type: what, node });
    if (what === "link-made") this.#leaders.tell(node);
  }

  /** See {@linkcode Leadership.expectStall}. */
  async expectStall(stallMs: Millis): Promise<void> {
    // A new leader changes its timeout only once it has measured a round trip to a majority.
    await this.#raft.read();
    this.#raft.step({ type: "stall-expected", stallMs });
    // The appends that confirm a read carry the new timeout.
    await this.#raft.read();
  }

  /** Reports that the master did not reply, or denied being the master (`isDenied`). */
  reportFailure(leader: NodeId, isDenied: boolean): void {
    this.#discovery.reportFailure(leader, isDenied);
  }

  /** Handles a `master` message. Messages from non-members are ignored. */
  leaderTold(from: NodeId, message: JsonObject): void {
    const told = parseLeadership(message);
    if (told === undefined || !isOfCluster(this.#membership.member(from))) return;
    if (!this.#divergence.met(told, this.view)) this.#leaders.receive(from, told);
  }

  /** The handlers of Raft, leader discovery and departure messages. */
  get messages(): Messages {
    const raft: MessageHandler = {
      from: "voter",
      receive: ({ member: from }, message) => this.#raft.step({ type: "message", from, message }),
    };
    return {
      ...oneHandler(CONSENSUS_MESSAGE_TYPES, raft),
      "append": {
        ...raft,
        carried: () => this.#raft.machine.carried?.map((path) => `entries[].data.${path}`),
      },
      "master": { from: "voter", receive: ({ member }, told) => this.leaderTold(member, told) },
      "master-query": {
        from: "member",
        receive: ({ member }, query) => this.#leaders.answer(member, query),
      },
      ...this.departures.messages,
    };
  }

  /** The snapshot, release and transfer services. */
  get services(): SystemServices {
    return memberServices(this.#raft, this.#release, (error) => this.#context.fail(error));
  }
}

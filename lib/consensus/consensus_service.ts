import type { JsonObject, Metric, Millis, NodeId, Signal } from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive, type ProfileName } from "../membership/swim/mod.ts";
import type { ClusterIdentity, NodeContext } from "../part/mod.ts";
import type { MemberCalls, SystemServices } from "../rpc/mod.ts";
import { type Messages, oneHandler, type PeerPool } from "../transport/mod.ts";
import type { MemberRole } from "../wire/mod.ts";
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
import { LEAVING_GRACE_MS } from "./limits.ts";
import { memberServices } from "./member_services.ts";
import { type MissingVoters, missingVoters, silentSince } from "./missing_voters.ts";
import { type PaceAdvice, PaceWatch } from "./pace.ts";
import { quorumWarnings } from "./quorum_warnings.ts";
import { CONSENSUS_MESSAGE_TYPES, type Counts, type LogEnd } from "./raft/mod.ts";
import { RaftNode } from "./raft_node.ts";
import { Release } from "./release.ts";
import type { ReplicatedMachine } from "./replicated_machine.ts";
import { SpaceWatch } from "./space_watch.ts";
import { CONSENSUS_TIMING } from "./timing.ts";
import { VoterDrain } from "./voter_drain.ts";
import type { VoterName, VoterNames } from "./voter_names.ts";
import { VoterRestart } from "./voter_restart.ts";

/** Who leads the cluster, and what it agrees on, where the members themselves decide that. */
export class ConsensusService implements Leadership {
  /** Its section of `status`. */
  readonly name = "consensus";
  /** Who leads, or votes, is another one than before, and why. */
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]>;
  /** This node has begun or ceased to lead. */
  readonly onLeading: Signal<[isLeading: boolean]>;
  /** What is committed has been applied here. */
  readonly onApplied: Signal;
  /** How voters go. */
  readonly departures: Departures;
  /** How this voter stops for a restart. */
  readonly restart: NonNullable<Leadership["restart"]>;
  /** Who may vote. A secured cluster changes it before the node enters. Default: every member. */
  readonly electorate: Electorate = { mayVote: () => true, isLeftBelieved: true };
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

  /**
   * Knows of nobody who leads yet.
   *
   * @param names what voters are called that membership does not know.
   */
  constructor(
    context: NodeContext,
    profile: ProfileName,
    names: VoterNames,
    membership: MembershipService,
    peers: PeerPool,
    rpc: MemberCalls,
  ) {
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
    this.#pace = new PaceWatch(context, profile, membership, leaders, raft);
    this.departures = new Departures(context, membership, leaders, drain, this.#release);
    this.restart = new VoterRestart(context, membership, leaders, raft);
    membership.isVoter = (node) => leaders.view.voters.includes(node);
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
      const isBack = isLive(state) && previous !== undefined && !isLive(previous);
      if (isBack) leaders.tell(id);
    });
    leaders.onChange.subscribe(({ leader, term }) => {
      if (leader !== undefined) raft.counts.leads(term);
    });
    // A voter that waits to go looks again at once when any of these changes.
    membership.onChange.subscribe(() => drain.changed());
    raft.onReconfigured.subscribe(() => drain.changed());
    leaders.onChange.subscribe(() => drain.changed());
  }

  /** Sets the machine that applies what is committed; once, before the node starts. */
  attach(machine: ReplicatedMachine): void {
    this.#raft.attach(machine);
  }

  /** Takes over what the member that let this node in said of who leads. */
  expect(told: LeaderInfo): void {
    this.#leaders.expect(told);
  }

  /**
   * Takes part from now on: a founder leads when this returns.
   *
   * @throws {ClusterError} `BAD_MESSAGE` when the stored snapshot is not whole.
   */
  joined({ isFounder }: ClusterIdentity): void {
    this.#raft.start(isFounder);
    this.#autopilot.start();
    this.#discovery.start();
    this.#pace.start();
    this.#folder.start();
  }

  /** Ends: whatever waits for agreement fails. */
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
   * This node's part in consensus itself.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while the node joins.
   */
  get raft(): RaftNode {
    this.#raft.checkStarted();
    return this.#raft;
  }

  /** Whether this node leads, by what it knows at this very moment. */
  get isLeading(): boolean {
    return this.#raft.isLeader;
  }

  /** Whether this node keeps a copy of what is committed. */
  get hasCopyHere(): boolean {
    return this.#raft.hasState;
  }

  /** Who leads, as far as this node knows. */
  get view(): LeaderInfo {
    return this.#leaders.view;
  }

  /** The master, unless it is dead. */
  get leader(): NodeId | undefined {
    return this.#leaders.leader;
  }

  /** Where this node's log ends, if it has one. */
  get logEnd(): LogEnd | undefined {
    if (!this.raft.hasState) return undefined;
    const { lastIndex, lastTerm } = this.raft.status();
    return { lastIndex, lastTerm };
  }

  /** In how many places acknowledged writes are, as the master told last, if there is one. */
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

  /** What a member is in the agreement. */
  roleOf(node: NodeId): MemberRole {
    return this.#leaders.roleOf(node);
  }

  /** What a member is called, or was. */
  nameOf(node: NodeId): string {
    return this.#leaders.nameOf(node);
  }

  /** Whether so many voters are dead, as membership sees it, that the rest is not a majority. */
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
      isYoung: this.#leaders.youth.isYoung,
    });
  }

  /**
   * The voters that have not answered this node since then, if it leads and has no majority without
   * them.
   */
  silentSince(since: Millis): VoterName[] {
    if (!this.hasCopyHere) return [];
    const silent = silentSince(this.#raft.status(), since, this.#context.ports.clock.now());
    return silent.map((id) => this.#names.of(id, this.#membership.member(id)));
  }

  /** The members that keep a copy of what is committed, this node first when it does. */
  replicas(): NodeId[] {
    const { id } = this.#context;
    const all = [...this.view.voters, ...this.view.learners];
    const live = all.filter((node) => this.#membership.member(node)?.state === "alive");
    return this.hasCopyHere ? [id, ...live.filter((node) => node !== id)] : live;
  }

  /** Whether a member that is here, perhaps this one, has a copy of the state. */
  hasCopy(): boolean {
    return this.replicas().some((node) => node !== this.#context.id || this.raft.readiness.isReady);
  }

  /**
   * What this node has as the second copy beside a single voter; `undefined` when it is not one.
   */
  secondCopy(): SecondCopyView | undefined {
    const { id, store } = this.#context;
    const isDurable = store.isDurable && store.isRemoved !== true;
    const status = this.raft.status();
    const { told } = this.#leaders;
    return secondCopyOf({ id, isDurable, status, told, nameOf: (node) => this.nameOf(node) });
  }

  /** Whether this node votes, or is to, and the voters are too far from it for its profile. */
  paceAdvice(): PaceAdvice | undefined {
    return this.#pace.advice();
  }

  /** What a person should know of who votes. */
  notes(): string[] {
    const { leader, view: { voters, learners }, counts, departures } = this;
    const pace = this.paceAdvice();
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
      ...(pace === undefined ? [] : [pace.text]),
    ];
  }

  /** How far this node and the others are; `null` while it joins. */
  status(): JsonObject | null {
    if (this.#membership.cluster === undefined) return null;
    if (!this.hasCopyHere) return { role: "member", term: this.view.term };
    return viewStatus(this.raft.status(), this.view, (node) => this.nameOf(node));
  }

  /** Who leads, how far this node is, and how long agreement takes. */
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

  /** A link to a member was made, or broke; over a new one, two leaders hear of each other. */
  link(node: NodeId, what: "link-made" | "link-broken"): void {
    this.#raft.step({ type: what, node });
    if (what === "link-made") this.#leaders.tell(node);
  }

  /** The master did not answer, or even said that it does not lead (`isDenied`). */
  reportFailure(leader: NodeId, isDenied: boolean): void {
    this.#discovery.reportFailure(leader, isDenied);
  }

  /** Takes what another member says of who leads; the word of a stranger counts for nothing. */
  leaderTold(from: NodeId, message: JsonObject): void {
    const told = parseLeadership(message);
    if (told === undefined || !isOfCluster(this.#membership.member(from))) return;
    if (!this.#divergence.met(told, this.view)) this.#leaders.receive(from, told);
  }

  /** What members say of who leads, and of what they agree on. */
  get messages(): Messages {
    return {
      ...oneHandler(CONSENSUS_MESSAGE_TYPES, {
        from: "voter",
        receive: ({ member: from }, message) => this.#raft.step({ type: "message", from, message }),
      }),
      "master": { from: "voter", receive: ({ member }, told) => this.leaderTold(member, told) },
      "master-query": {
        from: "member",
        receive: ({ member }, query) => this.#leaders.answer(member, query),
      },
      ...this.departures.messages,
    };
  }

  /** The services by which the members use each other's part in consensus. */
  get services(): SystemServices {
    return memberServices(this.#raft, this.#release, (error) => this.#context.fail(error));
  }
}

import {
  ClusterError,
  invariant,
  isInteger,
  type Json,
  type JsonObject,
  type MachineRunner,
  type Millis,
  type NodeId,
  type Sendable,
  Signal,
  whenDurable,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { PeerPool } from "../../base/transport/mod.ts";
import {
  type Change,
  Consensus,
  type ConsensusEffect,
  type ConsensusInput,
  type ConsensusStatus,
  type ConsensusTiming,
  type Contradiction,
  type Entry,
  type Proposal,
  type Restored,
  TRAILING_ENTRIES,
} from "./raft/mod.ts";
import type { MachineReader, ReplicatedMachine } from "./replicated_machine.ts";
import { ConsensusCounts } from "./consensus_counts.ts";
import { PendingRequests, stopped, storeFailure } from "./pending_requests.ts";
import { checkCommandFits } from "./command_fit.ts";
import type { LeaderInfo, LeaderReason } from "./leader_info.ts";
import type { ReceivedSnapshot } from "./snapshot_transfer.ts";
import { receiveBlobs } from "./blob_transfer.ts";
import { Compaction } from "./compaction.ts";
import {
  FAILED_DISK_MS,
  LOG_PIECE_BYTES,
  RECENT_BLOB_BYTES,
  RECENT_LOG_BYTES,
  UNSAVED_BLOB_BYTES,
} from "./limits.ts";
import { LogSyncs } from "./log_syncs.ts";
import { raftRunner } from "./raft_runner.ts";
import { Readiness } from "./readiness.ts";
import { Snapshots } from "./snapshots.ts";

/**
 * The Raft driver: performs the state machine's I/O and applies committed entries.
 *
 * Every member has one. It is idle until a leader adds the node to the configuration.
 */
export class RaftNode {
  /** Emitted when the leader, term, configuration or replication level changes. */
  readonly onChange: Signal<[view: LeaderInfo, reason: LeaderReason]> = new Signal();
  /** Emitted when this node gains or loses leadership. */
  readonly onLeading: Signal<[isLeading: boolean]> = new Signal();
  /** Emitted after committed entries are applied. */
  readonly onApplied: Signal = new Signal();
  /** Emitted after `onApplied` if a configuration entry was applied. */
  readonly onReconfigured: Signal = new Signal();
  /** Emitted when this node's log contradicts another's. */
  readonly onContradiction: Signal<[contradiction: Contradiction]> = new Signal();
  /** Emitted when a member's message violates the protocol. */
  readonly onRejected: Signal<[from: NodeId, reason: string]> = new Signal();
  /** Emitted after this process, or a write of its log, was held up for over a heartbeat. */
  readonly onStall: Signal<[resource: "cpu" | "disk", stalledMs: Millis]> = new Signal();
  readonly #context: Pick<NodeContext, "id" | "ports" | "store" | "fail">;
  readonly #membership: Pick<MembershipService, "send">;
  readonly #peers: Pick<PeerPool, "flush">;
  readonly #timing: ConsensusTiming;
  /** Proposal outcomes and latencies. */
  readonly counts: ConsensusCounts;
  readonly #answers: PendingRequests;
  readonly #snapshots: Snapshots;
  /** Invariant: set before the node starts, and never changed. */
  #machine: ReplicatedMachine | undefined;
  /** The Raft state machine, once the node is a member. */
  #running: {
    readonly consensus: Consensus;
    readonly runner: MachineRunner<ConsensusInput, ConsensusEffect>;
    readonly compaction: Compaction;
  } | undefined;
  /** Set after the start, if the store can sync in the background. */
  #syncs: LogSyncs | undefined;
  #readiness = new Readiness(undefined);
  /** This turn's proposals, which share one log write. */
  #turn: Proposal[] = [];
  /** This turn's messages, in order of arrival. */
  #messages: Extract<ConsensusInput, { type: "message" }>[] = [];
  #applied = 0;
  #wasLeader = false;
  #view: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };
  #isStopped = false;

  /** Creates the driver, which is idle until `start`. */
  constructor(
    context: Pick<NodeContext, "id" | "ports" | "store" | "fail">,
    membership: Pick<MembershipService, "send">,
    peers: Pick<PeerPool, "flush">,
    rpc: MemberCalls,
    timing: ConsensusTiming,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#peers = peers;
    this.#timing = timing;
    this.counts = new ConsensusCounts(context.ports.clock);
    this.#answers = new PendingRequests(this.counts);
    this.#snapshots = new Snapshots(
      context.ports.clock,
      context.store,
      rpc,
      (error) => this.#failed(error),
    );
  }

  /** Sets the replicated state machine. Call once, before the node starts. */
  attach(machine: ReplicatedMachine): void {
    invariant(this.#machine === undefined, "one machine is replicated");
    this.#machine = machine;
  }

  /** The replicated state machine. */
  get machine(): ReplicatedMachine {
    invariant(this.#machine !== undefined, "a machine is attached before anything else");
    return this.#machine;
  }

  /**
   * Starts Raft from the stored state. A founder starts as the single voter, and is the leader when
   * this returns.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if the stored snapshot is incomplete.
   */
  start(isFounder: boolean): void {
    const { id, ports, store } = this.#context;
    const stored = store.load(LOG_PIECE_BYTES);
    const restored = stored as Restored | undefined;
    this.#applied = restored?.snapshot?.index ?? 0;
    this.#readiness = new Readiness(restored);
    const consensus = new Consensus({
      id,
      random: ports.random,
      timing: this.#timing,
      now: ports.clock.now(),
      life: ports.ids.next(),
      restored,
      bootstrap: isFounder
        ? { voters: [id], ...(store.isDurable ? {} : { memory: [id] }) }
        : undefined,
      trailingEntries: Math.min(TRAILING_ENTRIES, store.snapshotEntries ?? Infinity),
    });
    this.#snapshots.restoreInto(this.machine);
    consensus.tables = this.machine.tables;
    const runner = raftRunner(ports.clock, consensus, this.#timing.heartbeatMs, {
      perform: (effect) => this.#perform(effect),
      stalled: (stalledMs) => this.onStall.emit("cpu", stalledMs),
    });
    const compaction = new Compaction({
      clock: ports.clock,
      store,
      consensus,
      machine: this.machine,
      snapshots: this.#snapshots,
      applied: () => this.#applied,
      step: (input) => this.step(input),
      fail: (error) => this.#failed(error),
    });
    this.#running = { consensus, runner, compaction };
    this.#replay(consensus, (stored?.rest ?? []) as Iterable<Entry[]>);
    const { term, config: { voters, learners } } = consensus.status();
    this.#view = { leader: undefined, term, voters, learners };
    this.step({ type: "tick" });
    if (store.whenDurable === undefined) return;
    consensus.syncInBackground();
    this.#syncs = new LogSyncs(
      ports.clock,
      store,
      (writes, waitedMs) => this.#synced(writes, waitedMs),
    );
  }

  /** Applies the stored log piece by piece, in as little memory as a running node needs. */
  #replay(consensus: Consensus, pieces: Iterable<Entry[]>): void {
    try {
      for (const entries of pieces) {
        for (const effect of consensus.restore(entries, RECENT_LOG_BYTES)) {
          this.#perform(effect);
          if (this.#isStopped) return;
        }
        this.#running?.compaction.spillDownTo(RECENT_BLOB_BYTES);
      }
    } catch (error) {
      this.stop();
      throw error;
    }
  }

  /** Passes an input to Raft. Messages are batched per turn; other inputs are handled at once. */
  step(input: ConsensusInput): void {
    if (input.type === "message") {
      this.#messages.push(input);
      if (this.#messages.length === 1) queueMicrotask(() => this.#takeMessages());
      return;
    }
    this.#takeMessages();
    this.#running?.runner.input(input);
  }

  /** The messages of one turn share one write. */
  #takeMessages(): void {
    const messages = this.#messages;
    if (messages[0] === undefined) return;
    this.#messages = [];
    this.#blockOnFailedDisk();
    this.#running?.runner.input(
      messages.length === 1 ? messages[0] : { type: "batch", inputs: messages },
    );
  }

  /**
   * Blocks this node if its disk has failed and the cluster commits without it. It then looks down,
   * so its clients, programs and vote move elsewhere before its copy of the state falls far behind.
   */
  #blockOnFailedDisk(): void {
    if (this.diskWaitMs < FAILED_DISK_MS || !this.#running?.consensus.isDiskLeftBehind) return;
    try {
      this.#context.store.flush?.();
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Throws `NOT_A_MEMBER` while the node is joining. */
  checkStarted(): void {
    if (this.#running !== undefined) return;
    throw new ClusterError("NOT_A_MEMBER", "This node is still joining a cluster");
  }

  /** This node's Raft state. Throws as `checkStarted`. */
  status(): ConsensusStatus {
    this.checkStarted();
    return (this.#running as { consensus: Consensus }).consensus.status();
  }

  /** Whether this node leads. */
  get isLeader(): boolean {
    return this.#running?.consensus.isLeader === true;
  }

  /** Whether it leads, and is not transferring leadership. */
  get acceptsProposals(): boolean {
    return this.#running?.consensus.acceptsProposals === true;
  }

  /** How long the oldest write of the log has been waiting for the disk; 0 if none is. */
  get diskWaitMs(): Millis {
    return this.#syncs?.waitingMs ?? 0;
  }

  /** Resolves once all that this node has stored is durable. */
  durable(): Promise<void> {
    return new Promise((resolve) => whenDurable(this.#context.store, resolve));
  }

  /** Whether this node keeps a copy of the state. */
  get hasState(): boolean {
    const { id } = this.#context;
    const { voters, learners } = this.#view;
    return voters.includes(id) || learners.includes(id);
  }

  /** Whether this node's copy may serve stale reads. */
  get readiness(): Readiness {
    return this.#readiness;
  }

  /**
   * Replicates a command, and resolves to its result once it is committed and applied here.
   *
   * @param table the command's table, if it is newer than protocol 1.
   * @param isKnown whether every version that can be a member has `table`.
   * @throws {ClusterError} `NOT_MASTER`, `NO_QUORUM`, `OVERLOADED` or `NOT_READY` (with the nodes
   * that lack the table) if it was not committed; `TOO_LARGE` or `BAD_REQUEST` if it never can be;
   * an error with `outcome: "unknown"` if it may have been.
   */
  async propose(data: Sendable, table?: string, isKnown = false): Promise<unknown> {
    this.#checkRunning();
    checkCommandFits(data);
    const request = this.#answers.next();
    const isTableUsed = isKnown || (table !== undefined && this.#machine?.hasUsed(table) === true);
    this.#turn.push(
      table === undefined ? { request, data } : { request, data, table, isTableUsed },
    );
    if (this.#turn.length === 1) queueMicrotask(() => this.#proposeTurn());
    return await this.#answers.ofProposal(request);
  }

  /** Resolves when the local state includes every write committed before this call. */
  async read(): Promise<void> {
    this.#checkRunning();
    const request = this.#answers.next();
    const answer = this.#answers.ofRead(request);
    this.step({ type: "read", request });
    await answer;
  }

  /** Transfers leadership, and resolves to the target. */
  async transfer(to: NodeId | undefined): Promise<NodeId> {
    this.#checkRunning();
    const request = this.#answers.next();
    const answer = this.#answers.ofTransfer(request);
    this.step({ type: "transfer", request, ...(to === undefined ? {} : { to }) });
    return await answer;
  }

  /** Proposes a configuration change, without waiting for the outcome. */
  change(change: Change): void {
    this.step({ type: "change", request: this.#answers.next(), change });
  }

  /** Starts receiving a snapshot at `index`. Throws as `checkStarted`. */
  receive(index: number): MachineReader {
    this.checkStarted();
    return this.#snapshots.receive(index, this.#applied, this.machine);
  }

  /**
   * Answers a leader that copies a snapshot's blobs to this node.
   *
   * @throws {ClusterError} `NOT_MASTER` if its term is stale, and as {@linkcode receiveBlobs}.
   */
  receiveBlobs(body: JsonObject): Json {
    this.#checkRunning();
    if (isInteger(body["term"], this.#view.term)) return receiveBlobs(this.#snapshots.blobs, body);
    throw new ClusterError("NOT_MASTER", "The sender's term is over");
  }

  /** Keeps the blobs that exist now readable until the returned function is called. */
  pinBlobs(): () => void {
    const live = this.machine.blobs?.live().ids;
    if (live === undefined) return () => {};
    const { pinned } = this.#snapshots.blobs;
    pinned.add(live);
    return () => {
      if (pinned.delete(live)) this.#snapshots.cleanUp();
    };
  }

  /** Whether the store holds a log or dropped blobs that a snapshot and its cleanup would free. */
  get hasGarbage(): boolean {
    return this.#running?.compaction.hasGarbage === true;
  }

  /** Takes a snapshot early, so that the log and dropped blobs can be deleted. */
  reclaimSpace(): void {
    this.#running?.compaction.reclaimSpace();
  }

  /** Passes a fully received snapshot to Raft. */
  snapshotReceived(received: ReceivedSnapshot): void {
    this.step(this.#snapshots.received(received));
  }

  /** Stops Raft and fails all pending requests. */
  stop(): void {
    this.#isStopped = true;
    this.#running?.runner.stop();
    this.#running?.compaction.stop();
    this.#snapshots.stop();
    this.#answers.stop();
  }

  #checkRunning(): void {
    this.checkStarted();
    if (this.#isStopped) throw stopped();
  }

  #proposeTurn(): void {
    const proposals = this.#turn;
    this.#turn = [];
    if (!this.#isStopped) this.step({ type: "propose", proposals });
  }

  #perform(effect: ConsensusEffect): void {
    try {
      this.#performOne(effect);
    } catch (error) {
      // Raft assumes that the write succeeded, so no later effect may run.
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    this.stop();
    this.#context.fail(storeFailure(error));
  }

  #performOne(effect: ConsensusEffect): void {
    const { id, store } = this.#context;
    switch (effect.type) {
      case "send":
        return this.#membership.send(effect.to, effect.message);
      case "persist":
        // Flush first, so that the followers write in parallel with this disk (D §10.2.1).
        if (store.isDurable) this.#peers.flush();
        return this.#write(() => store.persist(effect));
      case "apply":
        return this.#apply(effect.entries);
      case "install":
        this.#write(() => this.#snapshots.install(effect.snapshot));
        this.#applied = effect.snapshot.index;
        return this.#readiness.told();
      case "discard-snapshot":
        return this.#snapshots.discard();
      case "compact":
        return this.#snapshots.accept(effect.snapshot);
      case "send-snapshot":
        return this.#running?.compaction.sendSnapshot(effect);
      case "role":
        return this.#roleChanged(effect.term, effect.leader, effect.reason);
      case "config": {
        const { voters, learners } = effect.config;
        return this.#tell({ ...this.#view, voters, learners }, "the voters changed");
      }
      case "copies": {
        const { copies, disks } = effect;
        const view = { ...this.#view, counts: { copies, disks } };
        // A new leader's counts precede its `role` effect, which reports both.
        if (view.leader === id) this.#tell(view, "the copies changed");
        else this.#view = view;
        return;
      }
      case "contradicted":
        return this.onContradiction.emit(effect);
      case "reject":
        return this.onRejected.emit(effect.from, effect.reason);
      default:
        return this.#answers.answer(effect);
    }
  }

  #write(change: () => void): void {
    if (this.#syncs === undefined) change();
    else this.#syncs.write(change);
  }

  #synced(writes: number, waitedMs: Millis): void {
    this.counts.synced(waitedMs);
    this.step({ type: "synced", writes, waitedMs });
    if (waitedMs > this.#timing.heartbeatMs) this.onStall.emit("disk", waitedMs);
  }

  #apply(entries: readonly Entry[]): void {
    const { machine } = this;
    // Reply before the slow apply, or the leader could consider this follower unresponsive.
    if (!this.isLeader) this.#peers.flush();
    const last = entries.at(-1)?.index;
    if (last !== undefined) this.#context.store.noteCommit(last);
    this.#readiness.told();
    for (const { index, term, type, data, table } of entries) {
      this.#applied = index;
      const result = type === "command" ? machine.apply(index, data, table) : undefined;
      this.#answers.applied(index, term, result);
      // Small entries can make large blobs, and one turn may apply thousands of entries.
      this.#running?.compaction.spillDownTo(UNSAVED_BLOB_BYTES);
    }
    // Raft must get no input until the effects of the current one are done.
    const isReconfigured = entries.some(({ type }) => type === "config");
    queueMicrotask(() => this.#housekeep(isReconfigured));
  }

  #housekeep(isReconfigured: boolean): void {
    if (this.#isStopped) return;
    this.#running?.compaction.snapshotIfDue();
    this.onApplied.emit();
    if (isReconfigured) this.onReconfigured.emit();
    this.#running?.compaction.limitMemory();
  }

  #roleChanged(term: number, leader: NodeId | undefined, reason: LeaderReason): void {
    const isLeader = leader === this.#context.id;
    // A new leader's `copies` effect came before this one.
    const counts = isLeader ? this.#view.counts : undefined;
    this.#tell({ ...this.#view, leader, term, counts }, reason);
    if (isLeader === this.#wasLeader) return;
    this.#wasLeader = isLeader;
    this.onLeading.emit(isLeader);
  }

  #tell(view: LeaderInfo, reason: LeaderReason): void {
    this.#view = view;
    this.onChange.emit(view, reason);
  }
}

/**
 * The two-phase commit coordinator runs on the cluster's master. This file routes requests to it
 * from any node, and starts and stops it as this node gains and loses leadership.
 */
import {
  ClusterError,
  type Json,
  type Metric,
  type Millis,
  onAbort,
  retry,
} from "../../base/core/mod.ts";
import { MasterRole, type NodeContext } from "../../base/part/mod.ts";
import { checkNotCron } from "../queues/protocol/mod.ts";
import { isTraceparent } from "../../base/rpc/mod.ts";
import { heldError } from "../../cluster/state/mod.ts";
import { TRANSACTION_TABLE } from "./coordinator/mod.ts";
import type { TransactionDependencies, TransactionSettings } from "./dependencies.ts";
import { type MasterEnvelope, notMaster, TX_MASTER } from "./envelopes.ts";
import type { LocalRequests } from "./local_requests.ts";
import type { Members } from "./members.ts";
import { RECOVERY_MS, tailOf } from "./protocol/mod.ts";
import type * as Roles from "./roles.ts";
import { embeddedBackend, type TransactionBackend } from "./store.ts";

/** The pause before a request is sent again: an election takes tens of milliseconds. */
const RETRY_MS = 20;
/** The requests that every transaction makes. On the master they bypass the RPC layer. */
const FREQUENT_OPS: ReadonlySet<string> = new Set(["begin", "enlist", "commit"]);

/** What `Coordination` shares with the rest of the node's transactions component. */
interface Shared {
  readonly settings: () => TransactionSettings | undefined;
  readonly members: Members;
  /** Tracks the requests that this node serves for itself, without RPC. */
  readonly local: LocalRequests;
  readonly stopped: AbortSignal;
  /** The result of `load`, once it has one. */
  loaded(): { readonly code: typeof Roles } | undefined;
  /** Imports the coordinator's code, which a node loads only on first use. */
  load(): Promise<{ readonly code: typeof Roles }>;
}

/** Takes requests to the coordinator, and runs the coordinator while this node is the master. */
export class Coordination {
  readonly #node: NodeContext;
  readonly #below: TransactionDependencies;
  readonly #shared: Shared;
  readonly #backend: TransactionBackend;
  readonly #master: MasterRole<Roles.Master>;
  readonly #decisions = { commit: 0, abort: 0 };

  constructor(node: NodeContext, below: TransactionDependencies, shared: Shared) {
    const { consensus, state, queues } = below;
    this.#node = node;
    this.#below = below;
    this.#shared = shared;
    this.#backend = state.log === undefined || queues.engine === undefined
      ? state.transactions as TransactionBackend
      : embeddedBackend(state.table(TRANSACTION_TABLE), state.log, queues.engine);
    this.#master = new MasterRole(consensus, (over) => this.#lead(over));
    consensus.onLeading.subscribe(() => this.#resume());
    consensus.onChange.subscribe(({ leader = node.id }) => {
      // When another node becomes the master, local requests fail at once, as remote calls do. They
      // are then retried there, instead of waiting for this node's log writes.
      if (leader !== node.id) this.#shared.local.abandon(TX_MASTER.name, notMaster);
    });
    // A new master may not yet have applied the log entries that show that transactions are in use,
    // so it checks again as it applies more.
    if (state.log !== undefined) consensus.onApplied.subscribe(() => this.#resume());
  }

  /** The coordinator, while it runs on this node. */
  get master(): Roles.Master | undefined {
    return this.#master.current;
  }

  stop(): void {
    this.#master.stop();
  }

  *metrics(): Iterable<Metric> {
    const loaded = this.#shared.loaded();
    if (loaded === undefined || this.#master.current === undefined) return;
    yield* loaded.code.transactionGauges(this.#master.current);
    for (const [decision, count] of Object.entries(this.#decisions)) {
      yield ["muster_transaction_decisions_total", count, { decision }];
    }
  }

  /** Serves a request as the master. */
  async serve(envelope: MasterEnvelope): Promise<Json> {
    const { code } = this.#shared.loaded() ?? await this.#shared.load();
    const master = this.#master.current ?? await this.#master.begin();
    if (envelope.request.op === "begin") this.#checkDurable();
    if (envelope.request.op === "commit") checkNotCron(envelope.request);
    return await code.executeOnMaster(master, envelope.request, envelope) as Json;
  }

  /** Like `send`, in a span of the caller's trace. */
  sendTraced(envelope: MasterEnvelope, timeoutMs: Millis, traceparent = ""): Promise<Json> {
    const { request } = envelope;
    const hasJobs = request.op === "commit" && (request.effects?.jobs?.length ?? 0) > 0;
    const traced = hasJobs && isTraceparent(traceparent) ? { ...envelope, traceparent } : envelope;
    const send = () => this.send(traced, timeoutMs);
    return this.#below.rpc.registry.tracer?.transaction(envelope.request.op, traceparent, send) ??
      send();
  }

  /** Sends a request to the master, and retries it across elections. */
  send(envelope: MasterEnvelope, timeoutMs: Millis): Promise<Json> {
    const { clock } = this.#node.ports;
    const giveUpAt = clock.now() + timeoutMs;
    const { leaderCalls, log } = this.#below.state;
    const send = (leftMs: Millis) =>
      this.#master.current !== undefined && FREQUENT_OPS.has(envelope.request.op)
        ? this.#shared.local.replyOf(TX_MASTER.name, this.serve(envelope), leftMs)
        : TX_MASTER.call(
          envelope,
          (service, body) => leaderCalls.call(service, body, leftMs, undefined, true),
        );
    return retry(
      clock,
      () => log?.window.run(send, giveUpAt - clock.now()) ?? send(giveUpAt - clock.now()),
      {
        pauseMs: RETRY_MS,
        longestPauseMs: 5 * RETRY_MS,
        deadline: giveUpAt,
        signals: [this.#shared.stopped],
        shouldRetry: (error) =>
          error instanceof ClusterError && error.retryable && error.code !== "NOT_READY",
      },
    );
  }

  /** Throws if a voter keeps its Raft log only in memory, unless the settings allow that. */
  #checkDurable(): void {
    const { consensus: { counts }, state } = this.#below;
    if (this.#shared.settings()?.allowsVolatile === true || state.log === undefined) return;
    if (counts === undefined) throw notMaster();
    // A committed entry is in at least `copies` logs, of which at least `disks` are on disk.
    if (counts.disks >= counts.copies) return;
    throw new ClusterError(
      "NOT_SUPPORTED",
      "Transactions need --data on every voter, because a lost decision leaves rows locked. " +
        "For development, start the voters with --volatile-transactions",
    );
  }

  /**
   * Starts the coordinator on a new master without waiting for a request, so that it finishes the
   * transactions of earlier masters. It does nothing if the cluster has never had a transaction, or
   * is held (paused after a restore from a backup).
   */
  #resume(): void {
    const { consensus, state } = this.#below;
    if (!this.#master.isDue || this.#below.hold.isHeld) return;
    if (state.log !== undefined && !this.#backend.isUsed()) return;
    const open = async () => {
      // With a Raft log, this was checked above. The etcd backend has to be asked.
      const isUsed = state.log !== undefined || await this.#backend.isUsed();
      return isUsed && this.#master.begin();
    };
    retry(this.#node.ports.clock, open, {
      pauseMs: RETRY_MS,
      longestPauseMs: RECOVERY_MS,
      signals: [this.#shared.stopped],
      shouldRetry: () => consensus.isLeading,
    }).catch(() => {});
  }

  /** Starts the coordinator. It runs until `over` is aborted, as when leadership is lost. */
  async #lead(over: AbortSignal): Promise<Roles.Master> {
    const { hold, membership } = this.#below;
    // A cluster is held after a restore from a backup. The original cluster may still be running,
    // and a coordinator here would commit or roll back its work in the shared databases.
    if (hold.isHeld) throw heldError("Transactions are unavailable");
    const reopen = (): void => {
      if (over.aborted) return;
      this.#master.end();
      this.#resume();
    };
    const [{ code }, store] = await Promise.all([this.#shared.load(), this.#backend.open(reopen)]);
    if (over.aborted) throw notMaster();
    const cluster = tailOf(membership.cluster as string, 8);
    const context = { node: this.#node, members: this.#shared.members, decisions: this.#decisions };
    const master = new code.Master({ ...context, cluster }, store);
    onAbort(over, () => master.stop());
    return master;
  }
}

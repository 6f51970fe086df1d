import { ClusterError, type Millis, type Need } from "../../../base/core/mod.ts";
import type { Leadership } from "../../../cluster/consensus/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { AgreedTable, ClusterVersion, Hold, MasterLog } from "../../../cluster/state/mod.ts";
import {
  type Catalog,
  type Consumer,
  type Hold as HeldDelivery,
  QUEUE_TABLE,
  type QueueCommands,
  type QueueTable,
  type StoredQueue,
} from "../table/mod.ts";
import { queueProblem } from "../authorization.ts";
import type { JobDatabase, QueueReply } from "../protocol/mod.ts";
import { Admission } from "./admission.ts";
import { withSafeDelays } from "./cluster_time.ts";
import { ConsumerLeases } from "./consumer_leases.ts";
import { HistorySpace } from "./history_space.ts";
import { LongPolls } from "./long_polls.ts";
import { UnindexedIds } from "./unindexed_ids.ts";
import { VoterClocks } from "./voter_clocks.ts";

/** What the embedded engine needs of its node. */
export interface EngineContext {
  /** The node. */
  readonly node: NodeContext;
  /** The master and the voters. */
  readonly consensus: Leadership;
  /** Calls to other members. */
  readonly rpc: MemberCalls;
  /** The replicated queues. */
  readonly table: AgreedTable<QueueTable, object>;
  /** The log that they are in. */
  readonly log: MasterLog;
  /** Whether the cluster is held after a restore. */
  readonly hold: Hold;
  /** The release that every member runs. */
  readonly version: ClusterVersion;
  /** Whether a principal has a right at this moment. */
  readonly allows: (principal: string, need: Need) => boolean;
  /** Whether some member confirms that a principal may enqueue there. */
  readonly mayEnqueue: (principal: string, queue: string) => Promise<boolean>;
  /** Reaches a resource through the members that have it. */
  readonly database: (resource: string) => JobDatabase;
}

/** What the master keeps in memory for one term. None of it is replicated. */
export class MasterTerm {
  /** The node. */
  readonly context: EngineContext;
  /** The queues. A master installs no snapshot, so this is one object for the whole term. */
  readonly catalog: Catalog;
  /** Aborted when the term ends. */
  readonly signal: AbortSignal;
  /** The cluster's time. */
  readonly clocks: VoterClocks;
  /** Room for new blobs, which history gives up first. */
  readonly space: HistorySpace;
  /** The consumers whose last take said that they cannot read records. */
  readonly oldConsumers: WeakSet<Consumer> = new WeakSet();
  /** The deliveries that were killed before their first step, which the table does not record. */
  readonly killed: WeakSet<HeldDelivery> = new WeakSet();
  /** What the commands in flight will add. */
  readonly admission: Admission;
  /** The producers' ids that the table has not indexed. */
  readonly unindexedIds: UnindexedIds;
  /** The consumers' leases. */
  readonly leases: ConsumerLeases = new ConsumerLeases();
  /** The replies to the puts with `each` that are in flight, by request. */
  readonly batches: Map<string, Promise<QueueReply<"put">>> = new Map();
  /**
   * From this uptime on, the catalog remembers no put with `each` that was stored job by job. It is
   * `Infinity` once this term has split one.
   */
  splitPutsUntil: Millis;
  /** The requests that wait, by queue. */
  readonly polls: Map<StoredQueue, LongPolls> = new Map();

  /** The table must have all entries of earlier terms. */
  constructor(context: EngineContext, signal: AbortSignal) {
    const { node, consensus, rpc, table } = context;
    this.context = context;
    this.catalog = table.copy.catalog;
    this.signal = signal;
    this.splitPutsUntil = this.catalog.requests.lastExpiry;
    this.space = new HistorySpace(context.log, this.catalog, node.ports.clock);
    this.admission = new Admission(
      this.space,
      () => node.store.isDurable ? this.catalog.blobs.unsavedBytes : 0,
    );
    this.unindexedIds = new UnindexedIds(this.catalog, node.ports.clock);
    this.clocks = new VoterClocks(node, consensus, rpc, this.catalog.record);
  }

  /** Throws `NOT_MASTER` once the term has ended, even if this node leads again. */
  check(): void {
    if (this.signal.aborted) {
      throw new ClusterError("NOT_MASTER", "This node is no longer the master");
    }
  }

  /** Confirms with a majority that the catalog is current. */
  async confirm(): Promise<void> {
    await this.context.table.read();
    this.check();
  }

  /** Stamps a command, and returns its result once it is applied. */
  async propose<Name extends keyof QueueCommands>(
    name: Name,
    fields: QueueCommands[Name],
    principal?: string,
  ): Promise<unknown> {
    const { table, log } = this.context;
    if (log.epoch === undefined) await log.beginEpoch();
    this.check();
    const stamp = this.clocks.stamp();
    const command = {
      type: `${QUEUE_TABLE.name}-${name}`,
      ...withSafeDelays(fields, stamp),
      ...stamp,
    };
    return await table.propose(principal === undefined ? command : { ...command, principal });
  }

  /** The requests that wait for a queue. */
  pollsOf(queue: StoredQueue): LongPolls {
    if (!this.polls.has(queue)) {
      this.polls.set(queue, new LongPolls(this.context.node.ports.clock, queue));
    }
    return this.polls.get(queue) as LongPolls;
  }

  /** Why a queue may not feed a service now; `undefined` if it may, or there is no service. */
  serviceObjection({ record }: StoredQueue, service: string | null = null): string | undefined {
    return queueProblem(this.context.allows, record.definer, record.name, service);
  }
}

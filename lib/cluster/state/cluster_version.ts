import {
  CLUSTER_VERSION,
  ClusterError,
  isLive,
  type JsonObject,
  type NodeId,
  releaseOfVersion,
  sleep,
  supersededOf,
  versionIn,
} from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import { MasterRole, type NodeContext, type Part } from "../../base/part/mod.ts";
import type { SystemServices } from "../../base/rpc/mod.ts";
import { keepsNothing, type Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { VERSION_CALL_MS, VERSION_POLL_MS } from "./limits.ts";
import type { AgreedTable } from "./part_table.ts";
import type { SharedState } from "./shared_state.ts";
import { VERSION_TABLE, type VersionCommand, type VersionTable } from "./store/mod.ts";

/** The cluster version, and the names of the members that keep it from rising. */
export type VersionReport = { readonly current: number; readonly behind: string[] };

/** The master's report, for members whose own copy is stale or absent. */
const VERSION_SERVICE = singleService("muster.version", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<VersionReport>(),
});

/**
 * The cluster version, as in etcd. The master raises it to its own release's once every member runs
 * that release. From then on no older node is admitted, so a new feature asks only this number.
 */
export class ClusterVersion implements Part {
  /** The part's name. */
  readonly name = "clusterVersion";
  /** What other members ask the master. */
  readonly services: SystemServices = VERSION_SERVICE.offer(() => this.#raiseIfDue());
  readonly #node: NodeContext;
  readonly #membership: MembershipService;
  readonly #consensus: Leadership;
  readonly #state: SharedState;
  readonly #table: AgreedTable<VersionTable, VersionCommand>;
  readonly #master: MasterRole<void>;
  readonly #absent: () => readonly { id: NodeId; name: string }[];
  /** The highest version that a master has reported. */
  #reported = 0;

  /** `absent` lists the members that could return with their data, also after a long time. */
  constructor(
    node: NodeContext,
    membership: MembershipService,
    consensus: Leadership,
    state: SharedState,
    absent: () => readonly { id: NodeId; name: string }[],
  ) {
    this.#absent = absent;
    this.#node = node;
    this.#membership = membership;
    this.#consensus = consensus;
    this.#state = state;
    this.#table = state.table(VERSION_TABLE);
    this.#master = new MasterRole(consensus, (over) => this.#raiseWhenDue(over));
    consensus.onLeading.subscribe(() => this.#master.isDue && void this.#master.begin());
  }

  /** The version as far as this member knows. The cluster's may be higher, but never lower. */
  get known(): number {
    return Math.max(this.#table.copy.current, this.#reported);
  }

  /**
   * The cluster's version. It asks the master only while `known` is behind this release.
   *
   * @throws {ClusterError} `NO_QUORUM` if there is no master to ask.
   */
  async read(): Promise<VersionReport> {
    if (this.known === CLUSTER_VERSION) return this.#report();
    const { leaderCalls } = this.#state;
    try {
      const report = await VERSION_SERVICE.call(
        null,
        (service, body) => leaderCalls.call(service, body, VERSION_CALL_MS, undefined, true),
      );
      this.#reported = Math.max(this.#reported, report.current);
      return report;
    } catch (error) {
      // A master that lacks the service is itself behind.
      const { leader } = this.#consensus;
      const master = leader === undefined ? undefined : this.#membership.record(leader);
      if (master === undefined || versionIn(master.tags) >= CLUSTER_VERSION) throw error;
      return this.#report();
    }
  }

  /**
   * Call this before a feature of `version` stores or sends what older members would misread.
   *
   * @throws {ClusterError} `NOT_READY`, with the members to upgrade; or as `read`.
   */
  async require(version: number, feature: string): Promise<void> {
    if (this.known >= version) return;
    const { current, behind } = await this.read();
    if (current >= version) return;
    throw new ClusterError(
      "NOT_READY",
      `${feature} needs Muster ${releaseOfVersion(version)} on every member: upgrade or remove ` +
        behind.join(", "),
      { retryable: false, details: { missing: behind } },
    );
  }

  /** Ends the master's work. */
  stop(): void {
    this.#master.stop();
  }

  /** The report of a member that has a copy of the state. */
  status(): JsonObject | null {
    return this.#consensus.hasCopyHere ? this.#report() : null;
  }

  #report(): VersionReport {
    const current = this.known;
    return { current, behind: current < CLUSTER_VERSION ? this.#behind() : [] };
  }

  /**
   * A member that is down counts as it was last seen, so that it can still be rolled back. One
   * that gossip has forgotten counts as behind, unless another member has its name by now.
   */
  #behind(): string[] {
    const members = this.#membership.members();
    const replaced = supersededOf(members);
    const older = members.filter(({ id, state, tags, removed }) => {
      const mayReturn = !removed && !replaced.has(id) && !keepsNothing(tags);
      return (isLive(state) || mayReturn) && versionIn(tags) < CLUSTER_VERSION;
    });
    const { voters, learners } = this.#consensus.view;
    const isForgotten = (id: NodeId) => this.#membership.record(id) === undefined;
    const replicas = [...voters, ...learners].filter(isForgotten);
    const absent = this.#absent().filter(({ id, name }) =>
      isForgotten(id) && !replicas.includes(id) && !members.some((each) => each.name === name)
    );
    const names = [...older, ...absent].map(({ name }) => name);
    return [...names, ...replicas.map((id) => this.#consensus.nameOf(id))];
  }

  async #raiseIfDue(): Promise<VersionReport> {
    const { current } = await this.#table.read();
    if (current < CLUSTER_VERSION && this.#behind().length === 0) {
      await this.#table.propose({ type: "version-raise", version: CLUSTER_VERSION });
    }
    return this.#report();
  }

  async #raiseWhenDue(over: AbortSignal): Promise<void> {
    while (!over.aborted && this.known < CLUSTER_VERSION) {
      // It fails without a quorum, and until the master has heard from each replica.
      if (this.#behind().length === 0) await this.#raiseIfDue().catch(() => {});
      if (this.known < CLUSTER_VERSION) await sleep(this.#node.ports.clock, VERSION_POLL_MS, over);
    }
  }
}

import type { Leadership } from "../consensus/mod.ts";
import { type JsonObject, type Millis, SEE_NEEDS, VERSION } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { ProfileName } from "../membership/swim/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { Rpc, ServiceRegistry } from "../../base/rpc/mod.ts";
import type { Hold } from "../state/mod.ts";
import type { Connections, OutOfFiles, PeerPool } from "../../base/transport/mod.ts";
import type { AdminApi } from "./admin_api.ts";
import type { DiskWatch } from "./disk_watch.ts";
import type { LeaderReport } from "./leader_report.ts";

/** The node that `status` describes. */
export interface ShownNode extends NodeContext {
  /** Its configuration. */
  readonly options: {
    /** Its tags. */
    readonly tags: Readonly<Record<string, string>>;
    /** Its timing profile. */
    readonly profile: ProfileName;
  };
  /** When it started, on its monotonic clock. */
  readonly startedAt: Millis;
}

/** The components behind the top-level fields of `status`. */
export interface ShownParts {
  /** All components; each may add a section under its name. */
  readonly all: readonly Part[];
  /** Open connections. */
  readonly connections: Connections;
  /** Connections to members. */
  readonly peers: PeerPool;
  /** Its services. */
  readonly rpc: Rpc;
  /** The member list. */
  readonly membership: MembershipService;
  /** The master and the term. */
  readonly consensus: Leadership;
  /** Voter names and warnings. */
  readonly leader: LeaderReport;
  /** The number of watches. */
  readonly admin: AdminApi;
  /** Other clusters that the node has encountered. */
  readonly others: {
    /** Warnings about them. */
    notes(): string[];
  };
  /** Warns when file descriptors run out. */
  readonly outOfFiles: OutOfFiles;
  /** Warns when disk space runs out. */
  readonly disk: DiskWatch;
  /** Whether the cluster is held after a restore. */
  readonly hold: Hold;
}

/** The response to `status`: the node's own fields, and its components' sections. */
export function statusOf(node: ShownNode, parts: ShownParts): JsonObject {
  const { all, connections, peers, rpc, membership, consensus, leader } = parts;
  const { admin, others, outOfFiles, disk } = parts;
  const { cluster = null } = membership;
  const { consensus: agreement = null, state = null, members, calls, ...further } = sectionsOf(all);
  // For compatibility, `state` is nested in `consensus`. An external backend has neither, and no
  // replicas on members.
  const kept = "engine" in further ? { engine: further["engine"] } : {
    copies: consensus.counts?.copies ?? null,
    disks: consensus.counts?.disks ?? null,
    consensus: agreement === null || state === null ? agreement : { ...agreement, state },
  };
  return {
    ...node.self,
    version: VERSION,
    cluster,
    phase: node.phase,
    master: consensus.leader ?? null,
    term: consensus.view.term,
    voters: leader.voterNames(),
    ...kept,
    notes: [
      ...cluster === null ? [] : [...parts.hold.notes(), ...leader.notes(), ...disk.notes()],
      ...others.notes(),
      ...outOfFiles.notes(),
    ],
    health: membership.health,
    members,
    services: rpc.registry.names,
    tags: node.options.tags,
    profile: node.options.profile,
    uptimeMs: Math.round(node.ports.clock.now() - node.startedAt),
    links: { open: connections.size, members: peers.connected, watchers: admin.watchers },
    calls,
    counters: membership.counters,
    ...further,
  };
}

function sectionsOf(parts: readonly Part[]): Record<string, JsonObject | null> {
  return Object.fromEntries(
    parts.flatMap((part) => part.status === undefined ? [] : [[part.name, part.status()]]),
  );
}

/** The component that serves `info`, which describes the node. */
export function nodeInfo(node: ShownNode, registry: Pick<ServiceRegistry, "names">): Part {
  const info = () => {
    const { self: { id, name, address }, options: { tags, profile } } = node;
    return { id, name, address, tags, profile, services: registry.names };
  };
  return {
    name: "node",
    services: { info: { from: "anyone", needs: () => SEE_NEEDS, serve: info } },
  };
}

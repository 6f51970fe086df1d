import { ClusterError } from "../../base/core/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { CallTracer, MemberCalls, ServedCall } from "../../base/rpc/mod.ts";
import {
  askEngine,
  type HeldLeases,
  type KvClient,
  type StateEngine,
  type StateRequest,
} from "./access/mod.ts";
import type { KeyMirror } from "./key_mirror.ts";
import type { LeaderCalls } from "./leader_calls.ts";
import type { MasterLog } from "./master_log.ts";
import type { AgreedTable } from "./part_table.ts";
import type { StateAnswer } from "./state_operations.ts";
import { askShown } from "./access_needs.ts";
import { WATCHES_PER_TOKEN } from "./limits.ts";
import type { OwnedLease, ReplicatedTable, TableKind } from "./store/mod.ts";
import type { Electorate, Leadership, VoterNames } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { ProfileName } from "../membership/swim/mod.ts";
import type { EngineIdentity, PeerPool } from "../../base/transport/mod.ts";
import type { LeaseHolders } from "./lease_holders.ts";

/** The shared state as a part of a node, with either backend. */
export interface SharedState extends Part {
  /** The key-value API. */
  readonly kv: KvClient;
  /** The leases and locks that this node holds for its application. */
  readonly leases: HeldLeases;
  /** Calls system services of the leader. */
  readonly leaderCalls: LeaderCalls;
  /** The Raft log; absent with the etcd backend. */
  readonly log?: MasterLog;
  /** Returns an extension table. Throws a `TypeError` if it was not registered. */
  table<Table extends ReplicatedTable, Command extends object>(
    kind: TableKind,
  ): AgreedTable<Table, Command>;
  /** Creates a local cache of the keys with a prefix. */
  mirror(prefix: string): KeyMirror;
  /** The leases of token-authenticated clients, as far as this node knows. */
  ownedLeases(): Iterable<OwnedLease> | Promise<Iterable<OwnedLease>>;
  /** Executes a command with this node's own rights, such as to renew a lease for a client. */
  apply: StateEngine["apply"];
  /** Revokes any holder's lease, deleting its keys and releasing its locks. */
  endLease(lease: number): Promise<void>;
}

/** A handler of `muster.kv`. */
export type StateHandler = (request: StateRequest, call: ServedCall) => Promise<StateAnswer>;

/** Serves client requests from an engine. */
export function servedBy(engine: StateEngine, holders?: LeaseHolders): StateHandler {
  const watches = new Map<string, number>();
  /** Limits the watches of one token across all its connections. */
  const watching = async (principal: string, answer: () => Promise<StateAnswer>) => {
    const count = watches.get(principal) ?? 0;
    if (count >= WATCHES_PER_TOKEN) {
      const reason = `Clients with this token already have ${count} watches on this node`;
      throw new ClusterError("OVERLOADED", reason);
    }
    watches.set(principal, count + 1);
    try {
      return await answer();
    } finally {
      const left = (watches.get(principal) as number) - 1;
      if (left > 0) watches.set(principal, left);
      else watches.delete(principal);
    }
  };
  return async (asked, context) => {
    const { deadline, principal, traceparent } = context;
    const timeoutMs = Math.max(1, deadline - engine.clock.now());
    holders?.record(asked, context);
    const request = principal === undefined ? asked : requestOf(principal, asked);
    // Other requests end at their deadline, which saves creating a signal.
    const signal = asked.op === "watch" ? context.signal : undefined;
    const options = { signal, timeoutMs, traceparent };
    if (principal === undefined) return await askEngine(engine, request, options);
    const answer = () => askShown(engine, request, options, context.rights) as Promise<StateAnswer>;
    return await (asked.op === "watch" ? watching(principal, answer) : answer());
  };
}

/** Sets the authenticated principal on every command, overriding any that the client sent. */
function requestOf(principal: string, asked: StateRequest): StateRequest {
  switch (asked.op) {
    case "apply":
      return { ...asked, command: { ...asked.command, principal } };
    case "apply-all":
      return { ...asked, commands: asked.commands.map((command) => ({ ...command, principal })) };
    default:
      return asked;
  }
}

/** The parts of a node that an engine depends on. */
export interface EngineDependencies {
  /** The node. */
  readonly node: NodeContext;
  /** The timing profile. */
  readonly profile: ProfileName;
  /** The names of voters that membership does not know. */
  readonly names: VoterNames;
  /** The member list. */
  readonly membership: MembershipService;
  /** Connections to members. */
  readonly peers: PeerPool;
  /** Calls to specific members. */
  readonly rpc: MemberCalls;
  /** The extension tables. */
  readonly tables: readonly TableKind[];
  /** Which members may vote. */
  readonly electorate: Electorate;
  /** Returns what traces application requests, if tracing is on. */
  readonly tracer: () => CallTracer | undefined;
  /** Whether a lock is that of a singleton or a singleton group, as far as this node knows. */
  readonly isGroupLock: (name: string) => boolean;
}

/** The two parts that an engine contributes to a node. */
export interface EngineParts {
  /** Leader election. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** Identifies the backend to other nodes; absent for the embedded one. */
  readonly identity?: EngineIdentity;
}

/** Creates an engine's parts without starting them. */
export type Engine = (dependencies: EngineDependencies) => EngineParts;

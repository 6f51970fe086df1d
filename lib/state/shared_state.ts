import { ClusterError, type Json } from "../core/mod.ts";
import type { NodeContext, Part } from "../part/mod.ts";
import type { CallTracer, MemberCalls, SystemService } from "../rpc/mod.ts";
import {
  askEngine,
  type HeldLeases,
  KEY_VALUE_SERVICE,
  type KvClient,
  parseStateRequest,
  type StateEngine,
  type StateRequest,
} from "./access/mod.ts";
import type { KeyMirror } from "./key_mirror.ts";
import type { LeaderCalls } from "./leader_calls.ts";
import type { MasterLog } from "./master_log.ts";
import type { AgreedTable } from "./part_table.ts";
import { askShown } from "./access_needs.ts";
import { WATCHES_PER_TOKEN } from "./limits.ts";
import type { OwnedLease, ReplicatedTable, TableKind } from "./store/mod.ts";
import type { Leadership, VoterNames } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { ProfileName } from "../membership/swim/mod.ts";
import type { EngineIdentity, PeerPool } from "../transport/mod.ts";
import type { LeaseHolders } from "./lease_holders.ts";

/** The state that the members share, as one part of a node, whoever keeps it. */
export interface SharedState extends Part {
  /** Keys and values, for programs. */
  readonly kv: KvClient;
  /** The leases and locks that this node holds for its program. */
  readonly leases: HeldLeases;
  /** Calls system services of the leader. */
  readonly leaderCalls: LeaderCalls;
  /** The Raft log; absent with the etcd backend. */
  readonly log?: MasterLog;
  /** Records what programs ask of the state, where the node traces. */
  tracer: CallTracer;
  /**
   * A table beyond the first four, for the part that brings it.
   *
   * @throws {TypeError} when the state was made without it.
   */
  table<Table extends ReplicatedTable, Command extends object>(
    kind: TableKind,
  ): AgreedTable<Table, Command>;
  /** A copy of the keys with a prefix, for a part whose node goes by them. */
  mirror(prefix: string): KeyMirror;
  /** The leases of programs that showed a token, as far as this node knows them. */
  ownedLeases(): Iterable<OwnedLease> | Promise<Iterable<OwnedLease>>;
  /** Ends a lease, also another's: its keys go, and its locks go to the next. */
  endLease(lease: number): Promise<void>;
}

/** The service `muster.kv`: answers the requests of clients from an engine. */
export function servedBy(engine: StateEngine, holders?: LeaseHolders): SystemService["serve"] {
  const watches = new Map<string, number>();
  /** Programs with one token have a part of all watches, however many links they open. */
  const watching = async (principal: string, answer: () => Promise<unknown>) => {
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
  return async (body, context) => {
    const { deadline, principal, traceparent } = context;
    const timeoutMs = Math.max(1, deadline - engine.clock.now());
    const asked = parseStateRequest(body, KEY_VALUE_SERVICE);
    holders?.record(asked, context);
    const request = principal === undefined ? asked : requestOf(principal, asked);
    // All else ends with its deadline: no signal is made for it.
    const signal = asked.op === "watch" ? context.signal : undefined;
    const options = { signal, timeoutMs, traceparent };
    if (principal === undefined) {
      return await askEngine(engine, request, options) as unknown as Json;
    }
    const answer = () => askShown(engine, request, options, context.rights);
    return await (asked.op === "watch" ? watching(principal, answer) : answer()) as Json;
  };
}

/** A request whose commands are of that program, whatever it says of that itself. */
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

/** The parts of a node that an engine stands on. */
export interface EngineGround {
  /** The node. */
  readonly node: NodeContext;
  /** Its timing. */
  readonly profile: ProfileName;
  /** What voters are called that membership does not know. */
  readonly names: VoterNames;
  /** Who is here. */
  readonly membership: MembershipService;
  /** Its links to members. */
  readonly peers: PeerPool;
  /** Calls of given members. */
  readonly rpc: MemberCalls;
  /** The replicated tables beyond the first four. */
  readonly tables: readonly TableKind[];
}

/** What keeps the state of a cluster, and decides who leads it, as two parts of a node. */
export interface EngineParts {
  /** Who leads. */
  readonly consensus: Leadership;
  /** What the members share. */
  readonly state: SharedState;
  /** What keeps the state, as other nodes are told; absent: the members do. */
  readonly identity?: EngineIdentity;
}

/** Makes the parts of an engine; nothing runs yet. */
export type Engine = (ground: EngineGround) => EngineParts;

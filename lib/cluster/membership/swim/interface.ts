import type { Millis, NodeId, UnreachableKind } from "../../../base/core/mod.ts";
import type { MembershipMessage } from "./messages.ts";
import type { Member, MemberRecord, MemberState } from "./record.ts";

/** An input to the machine. "We" is the local node; "the driver" does its I/O. */
export type MembershipInput =
  /** Time has passed: see `nextDeadline`. */
  | { type: "tick" }
  /** A message in `MEMBERSHIP_TYPES`. `from` is the peer identified by the handshake. */
  | { type: "message"; from: NodeId; message: unknown }
  /** The last connection to a member ended without either side closing it deliberately. */
  | { type: "link-broken"; node: NodeId; kind: "reset" | "closed" }
  /** Data arrived on the connections that `relink` asked to replace. */
  | { type: "heard"; node: NodeId }
  /** A dial of a member failed. */
  | { type: "unreachable"; node: NodeId; kind: UnreachableKind }
  /** We joined. `members` came from the member `through` or, without it, our data directory. */
  | { type: "join"; members: unknown[]; through?: NodeId }
  /** A node joined through us, after `admission` allowed it. */
  | { type: "admit"; member: MemberRecord }
  /** Leave gracefully. The `left` effect follows. */
  | { type: "leave" }
  /** An operator forces a member out. `forgotten` describes one that has no record any more. */
  | { type: "remove"; node: NodeId; forgotten?: { name: string; address: string } }
  /** Our tags, services or dialability changed. */
  | {
    type: "describe";
    tags?: Record<string, string>;
    services?: string[];
    isUndialable?: boolean;
  }
  /** We have a new name or address; `cause` says how we learned it. */
  | { type: "readdress"; name: string; address: string; cause: string };

/** What the driver must do, in order. */
export type MembershipEffect =
  /**
   * Send a message, dialling `address` if there is no connection; `unreachable` must follow if that
   * fails. With an empty address, use only an open connection. `isReconnect` marks a probe of a
   * gone member: the machine paces those, so the driver should not back off.
   */
  | { type: "send"; to: NodeId; address: string; message: MembershipMessage; isReconnect?: true }
  /**
   * Close the connections to a member that helpers reach and we do not, if they are silent. A new
   * connection works at once, while TCP keeps backing off on one that was cut. If data arrives on
   * them, `heard` must follow.
   */
  | { type: "relink"; node: NodeId }
  /** `Member.isOutOfReach` of that member has changed. */
  | { type: "reach"; node: NodeId }
  /** Warn that we cannot reach a member, although others can. */
  | { type: "out-of-reach"; node: NodeId }
  /** Notify the node's other parts of a change. */
  | { type: "notify"; event: MemberEvent }
  /**
   * Others have a current record of us with a different address. It is either from before our
   * restart, or from another process started from a copy of our data directory.
   */
  | { type: "twin"; address: string }
  /** A message or record from that node was rejected. At most `REJECTED_PER_SECOND`. */
  | { type: "rejected"; from: NodeId; reason: string }
  /** We were forced out of the cluster. This is the last effect. */
  | { type: "forced-out"; code: "REMOVED" | "NAME_TAKEN" | "ADDRESS_TAKEN"; reason: string }
  /** We have left; `confirmed` of the `asked` members acknowledged. This is the last effect. */
  | { type: "left"; confirmed: number; asked: number };

/** A change of a member. */
export interface MemberEvent {
  /**
   * What happened. `alive`: the member was suspect or dead, and is back. `updated`: it has new
   * metadata or a new address. `forgotten`: its record is no longer kept.
   */
  type: "joined" | "alive" | "suspect" | "dead" | "left" | "removed" | "updated" | "forgotten";
  /** The member, as it is now. */
  member: Member;
  /** The state before; absent for a member that was not known. */
  previous?: MemberState;
  /** The reason, as a sentence fragment: "no answer to a probe". */
  cause: string;
  /** The members that reported it. */
  by: NodeId[];
}

/** An event in a member's history as this node saw it, shown by `muster why NODE`. */
export interface HistoryEvent {
  /** When, on this node's monotonic clock. */
  at: Millis;
  /** The member's state from then on. */
  state: MemberState;
  /** The member's incarnation from then on. */
  incarnation: number;
  /** What happened, as a sentence fragment. */
  cause: string;
  /** The members that reported it. */
  by: NodeId[];
}

/** How a node describes itself when it joins. */
export interface SelfDescription {
  /** The node's id: new at each start, unless the node has a data directory. */
  id: NodeId;
  /** The node's name, unique among the members. */
  name: string;
  /** Where others dial it, as `host:port`. */
  address: string;
  /** Metadata for users and for load balancing. Default: none. */
  tags?: Record<string, string>;
  /** The services that it offers. Default: none. */
  services?: string[];
  /** The initial incarnation: above the last one used, if the node has restarted. Default: 1. */
  incarnation?: number;
}

/** Whether a node may join, and why not. */
export type Admission =
  | { ok: true }
  | {
    ok: false;
    code: "NAME_TAKEN" | "ADDRESS_TAKEN" | "REMOVED" | "BAD_MESSAGE";
    /** The member that has the name or address. */
    holder?: Member;
    message: string;
  };

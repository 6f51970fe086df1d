import type { NodeId } from "../../../base/core/mod.ts";
import type { MemberRecord } from "./record.ts";

/** The updates piggybacked on every message, within `GOSSIP_RECORDS` and `GOSSIP_BYTES`. */
export type Gossip = { gossip: MemberRecord[] };

/** SWIM's ping. The receiver must be `target`. */
export type ProbeMessage = Gossip & { type: "probe"; sequence: number; target: NodeId };

/** Answers a probe. A helper may forward it, so `target` names the probed member. */
export type AckMessage = Gossip & { type: "ack"; sequence: number; target: NodeId };

/** Asks a helper to probe `target`, which did not answer the sender. */
export type ProbeRequestMessage = Gossip & {
  type: "probe-request";
  sequence: number;
  target: NodeId;
  /** Whether the sender's own dial was refused. Together with a helper's refusal, that decides. */
  refused: boolean;
};

/** Reports that a helper has no ack from `target` yet. It shows that the helper is reachable. */
export type NackMessage = Gossip & {
  type: "nack";
  sequence: number;
  target: NodeId;
  /** Whether the target's address refused the helper's dial, which is hard evidence. */
  refused: boolean;
};

/** Carries only gossip. */
export type GossipMessage = Gossip & { type: "gossip" };

/** Starts a sync. `digest` is a hash of the sender's whole view. */
export type SyncMessage = Gossip & { type: "sync"; digest: number };

/** Answers a `sync` if the views differ, with the digest of each share. */
export type SyncDigestsMessage = Gossip & { type: "sync-digests"; digests: number[] };

/** Some of a view's `of` shares (hash buckets). In the first, only the ids after `after`. */
export type Shares = { of: number; shares: number[]; after?: NodeId };

/** Asks for the records of some shares. */
export type SyncPullMessage = Gossip & Shares & {
  type: "sync-pull";
  /** Whether the receiver should request the same shares in return. */
  mutual: boolean;
};

/** Answers a `sync-pull` with the records, or with a page of them. */
export type SyncRecordsMessage = Gossip & {
  type: "sync-records";
  members: MemberRecord[];
  /** What did not fit, for the receiver to request next. */
  rest?: Shares;
};

/** The sender leaves; `member` is its last record. */
export type LeaveMessage = Gossip & { type: "leave"; member: MemberRecord };

/** Acknowledges a `leave`. */
export type LeaveAckMessage = Gossip & {
  type: "leave-ack";
  incarnation: number;
  /** Whether the sender is leaving too, and so will not spread the update. */
  leaving: boolean;
};

/** Any SWIM message. */
export type MembershipMessage =
  | ProbeMessage
  | AckMessage
  | ProbeRequestMessage
  | NackMessage
  | GossipMessage
  | SyncMessage
  | SyncDigestsMessage
  | SyncPullMessage
  | SyncRecordsMessage
  | LeaveMessage
  | LeaveAckMessage;

/** The types of these messages, for routing. */
export const MEMBERSHIP_TYPES = [
  "probe",
  "ack",
  "probe-request",
  "nack",
  "gossip",
  "sync",
  "sync-digests",
  "sync-pull",
  "sync-records",
  "leave",
  "leave-ack",
] as const satisfies readonly MembershipMessage["type"][];

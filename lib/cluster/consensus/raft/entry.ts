import type { Json, NodeId } from "../../../base/core/mod.ts";

/** A period with at most one leader, counted from 1; 0 before the first election. */
export type Term = number;

/** A position in the log, counted from 1; 0 means "before the first entry". */
export type Index = number;

/** The nodes that take part in Raft. Voters and learners never overlap. */
export type Config = {
  /** Nodes that vote and count towards a majority. */
  voters: NodeId[];
  /** Nodes that receive the log but do not vote. */
  learners: NodeId[];
  /**
   * Nodes without a data directory, which never return under the same id. All others are durable.
   * Without the field, all are durable.
   */
  memory?: NodeId[];
  /**
   * Set when a dead voter was removed to make room for a learner. Until that learner or another is
   * promoted, no durable voter is removed as surplus.
   */
  vacant?: true;
};

/** An entry is the no-op that starts a term, a state command, or a new configuration. */
export type EntryType = "noop" | "command" | "config";

/** One entry of the log. */
export type Entry = {
  /** Its position in the log, from 1. */
  index: Index;
  /** The term of the leader that appended it. */
  term: Term;
  /** The kind of entry. */
  type: EntryType;
  /** The command; for `config` a {@linkcode Config}; for `noop` the leader's `life`, or `null`. */
  data: Json;
  /**
   * The command's state table, if it is newer than protocol 1. It is kept outside `data` so that
   * clients cannot set it: a command that an older version accepted never has it.
   */
  table?: string;
};

/** Describes a snapshot, which covers all entries up to and including `index`. */
export type SnapshotMeta = {
  /** The last entry that it covers. */
  index: Index;
  /** The term of the entry at `index`. */
  term: Term;
  /** The configuration in force at `index`. */
  config: Config;
};

/** The durable state that a node loads at restart, exactly as the `persist` effects left it. */
export type Restored = {
  /** The newest term that this node has seen. */
  term: Term;
  /** The candidate that it voted for in that term, or `null`. */
  votedFor: NodeId | null;
  /** The latest snapshot, which may be the initial one at index 0. */
  snapshot?: SnapshotMeta;
  /** The last known commit index, if any. */
  commit?: Index;
  /** Consecutive entries in order; those that the snapshot covers are ignored. */
  entries: Entry[];
};

/** The empty configuration of a node that has not received one yet. */
export const NO_CONFIG: Config = Object.freeze({ voters: [], learners: [] });

/** The configuration that a `config` entry carries. */
export function configOf(entry: Entry): Config {
  return entry.data as Config;
}

/** Whether a node has a data directory, and so keeps its log across restarts. */
export function hasFolder(config: Config, node: NodeId): boolean {
  return config.memory?.includes(node) !== true;
}

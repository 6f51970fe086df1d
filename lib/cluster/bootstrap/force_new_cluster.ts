import {
  ClusterError,
  isJsonObject,
  type Json,
  type NodeId,
  REGAINED_REVISIONS,
  type Store,
  type StoredLog,
} from "../../base/core/mod.ts";
import { checkRegainable, regainedTerm } from "./regain.ts";
import {
  type Config,
  configOf,
  type Entry,
  type LogEnd,
  type SnapshotMeta,
} from "../consensus/raft/mod.ts";

/** The result of a forced recovery. */
export interface ForcedCluster {
  /** The voters that lost their votes. */
  lostVoters: NodeId[];
  /** The last log index before the recovery. */
  lastIndex: number;
}

/**
 * Makes a node the only voter by appending to its stored log. This is the operator's last resort
 * when a majority of the voters is permanently lost.
 *
 * It breaks Raft's guarantees: entries that only the lost voters had are gone, and this node's
 * uncommitted entries become committed. Lost voters that return could elect a master among
 * themselves, so the caller also removes them from the membership.
 *
 * Clients may have seen lost lock tokens and revisions. So terms and revisions jump far above
 * anything that the lost voters could have reached, and no watch continues across the gap.
 *
 * @returns `undefined` if the node is already the only voter.
 * @throws {ClusterError} `BAD_REQUEST` if there is no log, or its term or revision is too large.
 */
export function forceNewCluster(store: Store, id: NodeId): ForcedCluster | undefined {
  const stored = store.load();
  const { snapshot, entries, config } = readLog(stored);
  if (stored === undefined || config === undefined) {
    throw new ClusterError(
      "BAD_REQUEST",
      "--force-new-cluster has nothing to recover from: this node never had the cluster's log; " +
        "use a node that was a voter",
    );
  }
  const lostVoters = config.voters.filter((voter) => voter !== id);
  if (lostVoters.length === 0 && config.voters.length === 1) return undefined;
  const lastIndex = entries.at(-1)?.index ?? snapshot?.index ?? 0;
  const term = regainedTerm(stored.term);
  checkRegainable(highestRevision(store, entries));
  const data = { voters: [id], learners: [] };
  const advance = { type: "advance", revisions: REGAINED_REVISIONS };
  const forced = [
    { index: lastIndex + 1, term, type: "config", data },
    { index: lastIndex + 2, term, type: "command", data: advance },
  ] satisfies (Entry & Json)[];
  store.persist({ vote: { term, votedFor: id }, entries: forced });
  return { lostVoters, lastIndex };
}

/** The voters according to the stored log. */
export function votersIn(store: Store): readonly NodeId[] {
  return readLog(store.load()).config?.voters ?? [];
}

/** Where the log on disk ends. */
export function logEndIn(store: Store): LogEnd {
  const { snapshot, entries } = readLog(store.load());
  const { index: lastIndex = 0, term: lastTerm = 0 } = entries.at(-1) ?? snapshot ?? {};
  return { lastIndex, lastTerm };
}

function readLog(stored: StoredLog | undefined): {
  snapshot: SnapshotMeta | undefined;
  entries: Entry[];
  config: Config | undefined;
} {
  const snapshot = stored?.snapshot as unknown as SnapshotMeta | undefined;
  const entries = (stored?.entries ?? []) as unknown as Entry[];
  const placed = entries.findLast(({ type }) => type === "config");
  return { snapshot, entries, config: placed === undefined ? snapshot?.config : configOf(placed) };
}

/** The warning after a forced recovery. */
export function forcedText({ lastIndex }: ForcedCluster, lostNames: readonly string[]): string {
  return `THIS NODE WAS FORCED TO BE THE ONLY VOTER, from its log up to index ${lastIndex}: any ` +
    `later commits are lost. ${lostNames.join(", ")} can rejoin only as new nodes, with empty ` +
    "directories. Start this node without --force-new-cluster from now on";
}

/**
 * An upper bound on the revision once all entries are applied. Each adds at most one, except an
 * `advance`.
 */
function highestRevision(store: Store, entries: readonly Entry[]): number {
  const [header] = store.latestSnapshot()?.chunks ?? [];
  const { revision = 1 } = (header ?? {}) as { revision?: number };
  const advances = entries.filter(({ data }) => isJsonObject(data) && data["type"] === "advance");
  return revision + entries.length + advances.length * REGAINED_REVISIONS;
}

/**
 * Runs Raft on a node, chooses the voters, and tells every member who the master is.
 *
 *     ConsensusService
 *        ├─► RaftNode ──► Consensus (pure) ──► persist, send, apply ──► ReplicatedMachine (the state)
 *        │       └─► Snapshots: taken, stored, sent to followers that are far behind
 *        ├─► AutopilotRunner ──► autopilot (pure) ──► one change of the voters at a time
 *        ├─► LeaderTracker ─ what every member knows: master, term, voters
 *        │       ▲ refreshed by LeaderDiscovery (master-query)
 *        └─► Departures ─ VoterDrain, Release: a voter gives up its vote before it leaves
 *
 * Effects run in order. The store syncs in the background, and Raft holds back what must wait for
 * that. A disk failure stops the node.
 *
 * **Snapshots** capture one index, but are written and synced over many event-loop turns, so that a
 * master with a large state stays responsive. Once the last chunk is stored, Raft is notified
 * (`snapshot-taken`), makes it the latest (`compact`), and drops the log that it covers. The store
 * deletes the chunks of a snapshot that was interrupted or superseded. One is taken at a time.
 *
 * **Blobs** (job bodies) are stored once, beside the snapshots, which hold only their ids. New ones
 * are written before the chunks, and dropped ones are deleted after the snapshot is the latest.
 *
 * | owns | file |
 * |---|---|
 * | the interface that both backends implement | `leadership.ts` |
 * | the part, and its system services | `consensus_service.ts`, `member_services.ts` |
 * | announcing and finding the master | `leader_tracker.ts`, `leader_discovery.ts`, `leader_info.ts` |
 * | the Raft driver and its requests | `raft_node.ts`, `pending_requests.ts`, `command_fit.ts` |
 * | noticing stalls of the process and the disk | `raft_runner.ts`, `log_syncs.ts` |
 * | warning of them | `stall_watch.ts` |
 * | the interface of the replicated state | `replicated_machine.ts` |
 * | choosing voters | `autopilot_runner.ts` |
 * | quorum warnings | `quorum_warnings.ts`, `missing_voters.ts`, `voter_names.ts` |
 * | voters that leave or are removed | `departures.ts`, `voter_drain.ts`, `release.ts` |
 * | a voter that stops and keeps its vote | `voter_restart.ts` |
 * | the replication level and the second copy | `copies.ts` |
 * | when to take snapshots, trim the log and write blobs | `compaction.ts` |
 * | taking, sending and receiving snapshots | `snapshots.ts`, `snapshot_transfer.ts` |
 * | blobs and free space | `stored_blobs.ts`, `blob_transfer.ts`, `space_watch.ts` |
 * | timeouts by profile; warning of distant voters | `timing.ts`, `pace.ts` |
 * | whether stale reads are allowed | `readiness.ts` |
 * | stopping after a rollback | `divergence.ts` |
 * | metrics | `consensus_counts.ts` |
 * | no data directory, or a deleted one | `memory_store.ts`, `folder_watch.ts` |
 * | limits | `limits.ts` |
 *
 * @module
 */
export {
  type AutopilotRunner,
  type Electorate,
  keepsNothing,
  shownTags,
  withFolderTag,
} from "./autopilot_runner.ts";
export * from "./memory_store.ts";
export * from "./voter_names.ts";
export type { Leadership, MemberDepartures, StateOwner } from "./leadership.ts";
export { RaftNode } from "./raft_node.ts";
export type { MachineBlobs, MachineReader, ReplicatedMachine } from "./replicated_machine.ts";
export { keptHere, type SecondCopyView } from "./copies.ts";
export type { ConsensusCounts } from "./consensus_counts.ts";
export type { Departures } from "./departures.ts";
export { HANDOVER_MS } from "./limits.ts";
export { offerTransfer, TRANSFER_SERVICE } from "./member_services.ts";
export type { Readiness } from "./readiness.ts";
export type { ReceivedSnapshot } from "./snapshot_transfer.ts";
export { ConsensusService } from "./consensus_service.ts";
export {
  type LeaderInfo,
  type LeaderReason,
  leadershipData,
  leadershipMessage,
  parseLeadership,
} from "./leader_info.ts";
export { missingText, type MissingVoters, noMasterText } from "./missing_voters.ts";
export type { PaceAdvice } from "./pace.ts";
export type { VotersView } from "./quorum_warnings.ts";
export type { StallReport } from "./stall_watch.ts";

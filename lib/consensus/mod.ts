/**
 * Who leads, who votes, and what is agreed: the consensus machine, run and steered.
 *
 *     ConsensusService
 *        ├─► RaftNode ──► Consensus (pure) ──► persist, send, apply ──► ReplicatedMachine (the state)
 *        │       └─► Snapshots: taken, kept, sent to who is far behind
 *        ├─► AutopilotRunner ──► autopilot (pure) ──► one change of the voters at a time
 *        ├─► LeaderTracker ─ what every member knows: master, term, voters
 *        │       ▲ asked for by LeaderDiscovery where it does not (master-query)
 *        └─► Departures ─ VoterDrain, Release: a vote goes before its voter does
 *
 * Effects are performed in order and a `persist` is on disk before what stands behind it; only a
 * leader's own appends go out earlier, for they rest on nothing of that write. A disk that fails
 * ends the node: it counts on what it asked for.
 *
 * **A snapshot** is of one moment and is written over many turns of the event loop, a little in
 * each, and synced: links, timers and proposals have theirs in between, so that a master with a
 * large state is heard of all along. Only when the last chunk is on disk does the consensus machine
 * hear of it (`snapshot-taken`, with the index of that moment), names it the latest (`compact`) and
 * lets go of the log that it covers. A crash before, a node that stops, and a leader's snapshot
 * that is installed meanwhile leave chunks that nothing names: they count for nothing, and the
 * store removes them. One is taken at a time; what is applied meanwhile counts towards the next.
 *
 * **Blobs** (job bodies) are stored once, beside the snapshots, which hold only their ids. New ones
 * are written before the chunks, and dropped ones are deleted after the snapshot is the latest.
 *
 * | owns                                                    | file                   |
 * |---------------------------------------------------------|------------------------|
 * | what other parts need of it, whoever decides who leads  | `leadership.ts`        |
 * | the part itself: what it is made of, and what others ask of it | `consensus_service.ts`, `member_services.ts` |
 * | who leads, and why: told to all, and asked for          | `leader_tracker.ts`, `leader_discovery.ts`, `leader_info.ts` |
 * | consensus, run, and what it replicates; who waits       | `raft_node.ts`, `replicated_machine.ts`, `pending_requests.ts`, `command_fit.ts` |
 * | the voters: chosen, told of                             | `autopilot_runner.ts`, `timing.ts`, `quorum_warnings.ts`, `voter_names.ts`, `missing_voters.ts` |
 * | how they go: of their own will, or an operator's        | `departures.ts`, `voter_drain.ts`, `release.ts` |
 * | a voter that stops and keeps its vote                   | `voter_restart.ts`     |
 * | in how many places acknowledged writes are              | `copies.ts`            |
 * | snapshots of the state: taken, sent, received           | `snapshots.ts`, `snapshot_transfer.ts` |
 * | blobs: stored, collected, copied; room for more         | `stored_blobs.ts`, `blob_transfer.ts`, `space_watch.ts` |
 * | how fast it all moves, and whether that fits the distance | `timing.ts`, `pace.ts` |
 * | whether a copy may be read without asking               | `readiness.ts`         |
 * | what two nodes hold that cannot both be right           | `divergence.ts`        |
 * | what came of proposals, and how long they took          | `consensus_counts.ts`  |
 * | a disk that keeps nothing; a folder that was removed    | `memory_store.ts`, `folder_watch.ts` |
 * | bounds                                                  | `limits.ts`            |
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
export { TRANSFER_SERVICE } from "./member_services.ts";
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
export { quorumWarnings, type VotersView } from "./quorum_warnings.ts";

/**
 * The server side of operator commands: reports, events, removing a member, and leaving.
 *
 *     Client ─ members, status, watch, why, rtt, leave, remove ──► AdminApi ──► RequestTarget (the node)
 *     node.leave ──► Leave ─ withdraw services, drain calls, hand over the vote ──► stopped
 *
 * | owns                          | file                  |
 * |-------------------------------|-----------------------|
 * | admin requests                | `admin_api.ts`        |
 * | the member list               | `members_report.ts`   |
 * | master and voter changes      | `leader_report.ts`    |
 * | `status` and `info`           | `status_report.ts`    |
 * | requests that a voter relays  | `relayed_requests.ts` |
 * | removing a member             | `remove_member.ts`    |
 * | event listeners               | `events.ts`           |
 * | clients of a partitioned node | `isolation.ts`        |
 * | low disk space                | `disk_watch.ts`       |
 * | the graceful leave            | `leave.ts`            |
 * | limits                        | `limits.ts`           |
 *
 * @module
 */
export { DiskWatch } from "./disk_watch.ts";
export { Events } from "./events.ts";
export { Isolation } from "./isolation.ts";
export { LeaderReport } from "./leader_report.ts";
export { MembersReport } from "./members_report.ts";
export { checkDrainTimeout, Leave, type LeaveParts, type LeavingWorkers } from "./leave.ts";
export { nodeInfo, type ShownNode, type ShownParts, statusOf } from "./status_report.ts";
export {
  forgottenMembers,
  type Remembering,
  removeMember,
  type RemovingParts,
} from "./remove_member.ts";
export { AdminApi, type Answer, type RequestTarget } from "./admin_api.ts";
export { relayedRequests } from "./relayed_requests.ts";

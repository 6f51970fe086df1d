/**
 * What operators ask and do: members and their state, why and how far, who is removed, the way out.
 *
 *     Client ─ members, status, watch, why, rtt, leave, remove ──► AdminApi ──► RequestTarget (the node)
 *     node.leave ──► Leave ─ calls done, services withdrawn, vote released, farewell said ──► stopped
 *
 * | owns                                | file                |
 * |-------------------------------------|---------------------|
 * | what a member answers, page by page | `admin_api.ts`      |
 * | the members, as people see them     | `members_report.ts` |
 * | who leads and votes, and why        | `leader_report.ts`  |
 * | the node itself, as people see it   | `status_report.ts`  |
 * | requests that a voter relays        | `relayed_requests.ts` |
 * | a member is removed                 | `remove_member.ts`  |
 * | who listens to what happens         | `events.ts`         |
 * | clients of a node that is cut off   | `isolation.ts`      |
 * | the way out, in order               | `leave.ts`          |
 * | bounds                              | `limits.ts`         |
 *
 * @module
 */
export { Events } from "./events.ts";
export { Isolation } from "./isolation.ts";
export { LeaderReport } from "./leader_report.ts";
export { MembersReport } from "./members_report.ts";
export { checkDrainTimeout, Leave, type LeaveParts, type LeavingWorkers } from "./leave.ts";
export { nodeInfo, type ShownNode, type ShownParts, statusOf } from "./status_report.ts";
export { removeMember, type RemovingParts } from "./remove_member.ts";
export { AdminApi, type Answer, type RequestTarget } from "./admin_api.ts";
export { relayedRequests } from "./relayed_requests.ts";

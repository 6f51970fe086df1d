/**
 * A member's side of standbys. It acts only on what the master has told this run of the node,
 * never on a record from its disk.
 *
 * | owns                                               | file                 |
 * |----------------------------------------------------|----------------------|
 * | the applications that have a standby               | `member_standbys.ts` |
 * | what they need of the node                         | `dependencies.ts`    |
 * | the holder: whether processes may run; its reports | `holder.ts`          |
 * | the holder's lease                                 | `holder_lease.ts`    |
 * | the responses that wait for a round                | `response_gate.ts`   |
 * | when the holder sends a round                      | `outgoing_rounds.ts` |
 * | how long it waits between two                      | `round_schedule.ts`  |
 * | numbering and sending rounds to one standby        | `standby_link.ts`    |
 * | receiving rounds; promoting and setting aside      | `local_copies.ts`    |
 * | keeping the round before a harmful one             | `kept_rounds.ts`     |
 * | the rounds of a move without a standby             | `transfers.ts`       |
 *
 * @module
 */
export type { StandbyDependencies } from "./dependencies.ts";
export { MemberStandbys } from "./member_standbys.ts";

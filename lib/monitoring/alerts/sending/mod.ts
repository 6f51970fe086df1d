/**
 * Polls for problems and delivers alerts. Members load this code only when alerts are used.
 *
 * | owns                                         | file                 |
 * |----------------------------------------------|----------------------|
 * | the loops on each member                     | `sender.ts`          |
 * | the master's polls and heartbeats            | `master.ts`          |
 * | operators' requests                          | `requests.ts`        |
 * | a voter's message about a lost majority      | `majority_watch.ts`  |
 * | that alert's record, for a restart           | `loss_file.ts`       |
 * | deliveries and retries                       | `courier.ts`         |
 * | the history's marks for sent alerts          | `alert_marks.ts`     |
 * | storing channels as secrets                  | `stored_channels.ts` |
 * | bounds                                       | `limits.ts`          |
 *
 * @module
 */
export { Sender } from "./sender.ts";

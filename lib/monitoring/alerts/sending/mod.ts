/**
 * What members do once the cluster has a channel.
 *
 * | owns                                         | file                 |
 * |----------------------------------------------|----------------------|
 * | the loop on each member                      | `sender.ts`          |
 * | the master's surveys and heartbeats          | `master.ts`          |
 * | operators' requests                          | `requests.ts`        |
 * | a voter's message about a lost majority      | `majority_watch.ts`  |
 * | its memory across a restart                  | `loss_file.ts`       |
 * | deliveries and retries                       | `courier.ts`         |
 * | the channels among the secrets               | `stored_channels.ts` |
 * | bounds                                       | `limits.ts`          |
 *
 * @module
 */
export { Sender } from "./sender.ts";

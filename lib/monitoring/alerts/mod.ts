/**
 * Sends the cluster's problems to Slack, mail and other channels. Only secured nodes load this, and
 * without a channel they load nothing but `alerts.ts`, its table and the protocol.
 *
 *     problems ─► the master's ledger ─► outbox ─► a courier ─► each channel
 *                         └─ the table, for the next master
 *
 * The ledger records which problems were seen and which alerts were sent. The outbox queues
 * messages until a courier has delivered them. Each channel is stored as a cluster secret, so key
 * rotation and backups cover it.
 *
 * | owns                                   | file              |
 * |----------------------------------------|-------------------|
 * | the node's services, and lazy loading  | `alerts.ts`       |
 * | its dependencies                       | `dependencies.ts` |
 * | the requests between members           | `services.ts`     |
 * | the replicated table                   | `alerts_table.ts` |
 * | operators' requests and views          | `protocol/`       |
 * | what to send, and when                 | `ledger/`         |
 * | the loops on the master and the voters | `sending/`        |
 * | the formats of the channels            | `channels/`       |
 *
 * @module
 */
export { Alerts } from "./alerts.ts";
export { ALERTS_TABLE } from "./alerts_table.ts";
export type { AlertsParts } from "./dependencies.ts";

/**
 * Queues with the option `replies`, which put their service's answer into the reply or failure
 * queue that an XATMI message names, as Tuxedo's queue forwarder TMQFORWARD does. XATMI is the C
 * API of Oracle Tuxedo, which Muster supports for programs that were written for it.
 *
 * | owns                                          | file               |
 * |-----------------------------------------------|--------------------|
 * | ending a job together with its reply          | `job_replies.ts`   |
 * | how long a job waits for a full queue         | `full_queues.ts`   |
 * | the formats of messages, requests and replies | `xatmi_message.ts` |
 * | whether a sender may use the queues it names  | `sender_rights.ts` |
 *
 * @module
 */
export * from "./job_replies.ts";
export * from "./sender_rights.ts";

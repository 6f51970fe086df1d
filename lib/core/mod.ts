/**
 * What everything else stands on: ids, addresses, errors, limits, seeded randomness, and the ports
 * (clock, network, disk, ids) through which the protocols reach the world.
 *
 * Pure: nothing here touches IO, time or randomness, and nothing here imports another folder.
 *
 * | owns                                                 | file                              |
 * |------------------------------------------------------|-----------------------------------|
 * | the world as a node is given it                      | `ports.ts`, `processes.ts`, `link_security.ts` |
 * | what a pure protocol is, and what runs it            | `machine.ts`, `machine_runner.ts` |
 * | waiting on a clock, trying again, leaving others their turns | `retry.ts`                |
 * | hearing of what is given up                          | `on_abort.ts`                     |
 * | loading the rest of a node before it is asked for    | `load_soon.ts`                    |
 * | how a part tells those above it                      | `signal.ts`                       |
 * | a body that is encoded once for many receivers       | `encoded_json.ts`                 |
 * | listings that may exceed a frame                     | `listing.ts`                      |
 * | JSON pointers                                        | `json_pointer.ts`                 |
 * | hiding passwords and tokens in messages              | `secrets.ts`                      |
 * | waiting for one thing after another, until an end    | `ending.ts`                       |
 * | randomness that a seed repeats                       | `random.ts`                       |
 * | the conditions of a cluster, and broken invariants   | `errors.ts`                       |
 * | failures after which nobody knows what was done      | `doubt.ts`                        |
 * | who a node is, and where                             | `ids.ts`, `address.ts`            |
 * | a node's name and tags; the member that a text means | `metadata.ts`, `find_member.ts`, `member_state.ts` |
 * | what a request needs, and who has it                 | `access.ts`                       |
 * | protocol extensions, and who supports them           | `capabilities.ts`                 |
 * | checks of JSON                                       | `json.ts`, `json_fault.ts`        |
 * | texts, times and durations for people, and from them | `text.ts`, `time_text.ts`         |
 * | collections, and counts over time                    | `heap.ts`, `id_set.ts`, `renewed_map.ts`, `rate_limit.ts`, `rolling_counts.ts` |
 * | what a part measures                                 | `metric.ts`, `loop_lag.ts`        |
 * | what a data folder is known to hold                  | `held.ts`                         |
 * | blobs and their store; which data needs which format | `blobs.ts`, `data_format.ts`      |
 * | the port to SQL databases                            | `sql.ts`, `database_url.ts`                          |
 * | bounds that several folders share; the version       | `limits.ts`, `version.ts`         |
 *
 * @module
 */
export * from "./access.ts";
export * from "./address.ts";
export * from "./blobs.ts";
export * from "./capabilities.ts";
export * from "./data_format.ts";
export * from "./doubt.ts";
export * from "./encoded_json.ts";
export * from "./ending.ts";
export * from "./errors.ts";
export * from "./find_member.ts";
export * from "./heap.ts";
export * from "./held.ts";
export * from "./id_set.ts";
export * from "./ids.ts";
export * from "./json.ts";
export * from "./json_fault.ts";
export * from "./json_pointer.ts";
export * from "./limits.ts";
export * from "./listing.ts";
export * from "./load_soon.ts";
export type * from "./link_security.ts";
export * from "./loop_lag.ts";
export type * from "./machine.ts";
export * from "./machine_runner.ts";
export * from "./member_state.ts";
export * from "./metadata.ts";
export * from "./metric.ts";
export * from "./on_abort.ts";
export * from "./ports.ts";
export * from "./processes.ts";
export * from "./random.ts";
export * from "./rate_limit.ts";
export * from "./renewed_map.ts";
export * from "./retry.ts";
export * from "./rolling_counts.ts";
export * from "./secrets.ts";
export * from "./signal.ts";
export * from "./text.ts";
export * from "./time_text.ts";
export * from "./version.ts";
export type * from "./sql.ts";
export * from "./database_url.ts";

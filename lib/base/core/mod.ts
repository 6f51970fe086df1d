/**
 * The base layer: ids, addresses, errors, limits, seeded randomness, and the ports (clock, network,
 * disk, ids) through which protocols do IO. It is pure, and imports no other directory.
 *
 * | owns                                                | file                              |
 * |-----------------------------------------------------|-----------------------------------|
 * | error codes, invariants, unknown outcomes           | `errors.ts`, `doubt.ts`           |
 * | ids and addresses                                   | `ids.ts`, `address.ts`            |
 * | permissions                                         | `access.ts`                       |
 * | pure state machines, and their runner               | `machine.ts`, `machine_runner.ts` |
 * | refusing unknown options                            | `options.ts`                      |
 * | seeded randomness                                   | `random.ts`                       |
 * | metrics                                             | `metric.ts`                       |
 * | shared limits                                       | `limits.ts`                       |
 * | versions of the program and of its data             | `version.ts`, `data_format.ts`    |
 * | the IO interfaces: network, disk, processes, SQL    | `ports/`                          |
 * | retries, timers, signals, limits on rates and tasks | `waiting/`                        |
 * | queues, bounded maps, counts, streaks of failures   | `collections/`                    |
 * | JSON: checks, carried values, pointers, listings    | `json/`                           |
 * | validating requests                                 | `shapes/`                         |
 * | members' names, tags, states and capabilities       | `members/`                        |
 * | hiding secrets in messages and output               | `masking/`                        |
 * | strings, times, sizes, paths, `.env` and PEM files  | `text/`                           |
 *
 * @module
 */
export * from "./access.ts";
export * from "./address.ts";
export * from "./data_format.ts";
export * from "./doubt.ts";
export * from "./errors.ts";
export * from "./ids.ts";
export * from "./limits.ts";
export type * from "./machine.ts";
export * from "./machine_runner.ts";
export * from "./metric.ts";
export * from "./options.ts";
export * from "./random.ts";
export * from "./version.ts";
export * from "./collections/failure_streaks.ts";
export * from "./collections/fifo.ts";
export * from "./collections/id_set.ts";
export * from "./collections/lru.ts";
export * from "./collections/priority_queue.ts";
export * from "./collections/renewed_map.ts";
export * from "./collections/rolling_counts.ts";
export * from "./collections/sum.ts";
export * from "./collections/tally.ts";
export * from "./json/canonical_json.ts";
export * from "./json/encoded_json.ts";
export * from "./json/json.ts";
export * from "./json/json_fault.ts";
export * from "./json/json_pointer.ts";
export * from "./json/listing.ts";
export * from "./masking/masked_secrets.ts";
export * from "./masking/masker.ts";
export * from "./masking/secrets.ts";
export * from "./members/capabilities.ts";
export * from "./members/version_tag.ts";
export * from "./members/find_member.ts";
export * from "./members/member_state.ts";
export * from "./members/metadata.ts";
export * from "./ports/blobs.ts";
export type * from "./ports/file_system.ts";
export type * from "./ports/link_security.ts";
export type * from "./ports/peer_users.ts";
export * from "./ports/ports.ts";
export * from "./ports/processes.ts";
export type * from "./ports/sql.ts";
export * from "./text/env_file.ts";
export * from "./text/file_text.ts";
export * from "./text/mistakes.ts";
export * from "./text/paths.ts";
export * from "./text/pem.ts";
export * from "./text/program_output.ts";
export * from "./text/shell_quoting.ts";
export * from "./text/size_text.ts";
export * from "./text/text.ts";
export * from "./text/time_text.ts";
export * from "./waiting/awake_timer.ts";
export * from "./waiting/backoff.ts";
export * from "./waiting/checked_signal.ts";
export * from "./waiting/ending.ts";
export * from "./waiting/loop_lag.ts";
export * from "./waiting/on_abort.ts";
export * from "./waiting/rate_limit.ts";
export * from "./waiting/retry.ts";
export * from "./waiting/retry_deadline.ts";
export * from "./waiting/semaphore.ts";
export * from "./waiting/signal.ts";
export * from "./waiting/stall_meter.ts";

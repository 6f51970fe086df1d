/**
 * Reads an application's log from all members. The CLI and the HTTP API share it. It asks for a
 * page only once the previous one has been consumed, and believes no member's reply.
 *
 * | owns                                      | file            |
 * |-------------------------------------------|-----------------|
 * | finding the members, and merging by time  | `log_search.ts` |
 * | one member's pages                        | `member_log.ts` |
 *
 * @module
 */
export * from "./log_search.ts";
export type { FoundLine } from "./member_log.ts";

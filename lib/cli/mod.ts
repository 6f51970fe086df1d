/**
 * The command line: a node, and the commands that ask one.
 *
 *     main.ts ──► main ──► runProgram ──┬─► nodeCommand ──► Node ──► NodeLog ──► Output
 *                (compose)  (program)   └─► COMMANDS[name] ──► withClient ──► Client
 *                                             (loaded when used)
 *
 * | owns                                                    | file                                |
 * |---------------------------------------------------------|-------------------------------------|
 * | the machine that it runs on                             | `compose.ts`, `context.ts`, `backup_file.ts` |
 * | which command, by which of its names                    | `program.ts`, `command.ts`, `arguments/find_command.ts`, `output/version_text.ts` |
 * | what becomes of its errors                              | `exit_code.ts`, `output/error_report.ts`   |
 * | what was typed, or stands in variables                  | `arguments/flags.ts`, `arguments/flag_values.ts`, `limits.ts`, `arguments/unread_variables.ts` |
 * | what each command does                                  | `commands/`                         |
 * | a client for it, and the members watched                | `access/with_client.ts`, `access/member_watch.ts` |
 * | room for the output of those that go on                 | `output/output_room.ts`                    |
 * | values and requests of the shared state                 | `arguments/kv_value.ts`, `arguments/json_body.ts`       |
 * | a node, from its start to its end                       | `startup/until_stopped.ts`, `startup/node_log.ts`   |
 * | what a node has beside: programs, HTTP, traces, an etcd | `startup/given_programs.ts`, `startup/http_part.ts`, `startup/trace_flag.ts`, `startup/state_choice.ts` |
 * | a node of a secured cluster                             | `startup/security_flags.ts`, `startup/secured_start.ts` |
 * | using a secured cluster                                 | `access/cluster_access.ts`, `access/shown_token.ts`, `access/contexts.ts`, `access/voter_addresses.ts`, `access/security_request.ts` |
 * | the programs of all members                             | `programs/serving_members.ts`, `programs/operate_programs.ts` |
 * | services, and how they are called                       | `output/services_table.ts`                 |
 * | programs that we run, and when a command ends           | `programs/supervise.ts`, `programs/shutdown_signal.ts`, `process/` |
 * | what a person sees                                      | `terminal/`, `output/on_screen.ts`, `output/members_table.ts`, `output/why_text.ts`, `output/help_text.ts` |
 * | the cluster on one screen                               | `top/`                              |
 * | what a shell offers at TAB                              | `completion/`                       |
 * | rehearsals                                              | `arguments/rehearsal_flags.ts`, `arguments/rehearsal_memory.ts` |
 *
 * Exit codes: 0 done, 1 failed, 2 usage, 3 no cluster reachable, 4 refused by the cluster.
 *
 * With the permission for the network alone everything works and nothing asks for more: `MUSTER_…`
 * variables are read only where that is granted already. A node's log is written in the background
 * and loses lines rather than making the node wait for a terminal that was stopped.
 *
 * @module
 */
export type * from "./command.ts";
export * from "./compose.ts";
export type * from "./context.ts";
export { EXIT, type ExitCode, exitCodeOf } from "./exit_code.ts";
export * from "./program.ts";
export type { Flag, ParsedArguments } from "./arguments/flags.ts";

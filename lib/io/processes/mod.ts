/**
 * Programs of this machine: those that a command runs with our own input and output (`lock`,
 * `run`), and those that a node serves with, over pipes.
 *
 * A program leads a process group of its own where the system has groups, so that what it starts
 * ends with it. A program that a command runs ends with us, however we end; one that a node serves
 * with is told by the end of its input.
 *
 * | owns                                                   | file                  |
 * |--------------------------------------------------------|-----------------------|
 * | whether a program may and can be run                   | `may_run.ts`, `script_header.ts` |
 * | a program's variables, without our secrets             | `environment.ts`      |
 * | a program's log, cut into lines                        | `log_lines.ts`        |
 * | ending a process group, and waiting for it             | `group_exit.ts`       |
 * | the groups that a crashed node left running            | `group_record.ts`     |
 * | the processes of this machine                          | `process_table.ts`    |
 * | a program with our input and output, its end with ours | `child_program.ts`    |
 * | programs over pipes: start, signals, end               | `system_processes.ts` |
 * | lines to a program, lines from it                      | `system_processes.ts`, `line_splitter.ts` |
 * | signals to all that a program started                  | `process_group.ts`    |
 * | what a program takes of the machine                    | `process_usage.ts`    |
 *
 * @module
 */
export { startChildProgram } from "./child_program.ts";
export { checkMayRun } from "./may_run.ts";
export { SystemProcesses } from "./system_processes.ts";
export { hideFromPrograms } from "./environment.ts";

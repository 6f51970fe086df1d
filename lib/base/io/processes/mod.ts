/**
 * Child processes: those that a command runs with our standard streams (`lock`, `run`), and those
 * that a node supervises over pipes.
 *
 * Where the OS supports it, a program leads its own process group, so that its children end with
 * it. A guard stops it if we die: `spawner.ts` explains why no crash leaves an orphan.
 *
 * | owns                                       | file                                       |
 * |--------------------------------------------|--------------------------------------------|
 * | checking that a program can run            | `may_run.ts`, `script_header.ts`           |
 * | naming the ports that are taken in images  | `taken_ports.ts`                           |
 * | hints in the log about process 1           | `init_complaints.ts`                       |
 * | naming scripts that were saved on Windows  | `windows_scripts.ts`                       |
 * | the files that a command appears to run    | `invoked_files.ts`                         |
 * | a program's variables, without our secrets | `environment.ts`                           |
 * | a program with our standard streams        | `child_program.ts`                         |
 * | a program with pipes                       | `system_processes.ts`                      |
 * | spawning it, on record before it runs      | `spawner.ts`, `gate.ts`, `launch.ts`       |
 * | stopping it if we die or its lease ends    | `guard.ts`                                 |
 * | the sandboxes under one lease              | `fences.ts`                                |
 * | the processes that can write some volumes  | `writers.ts`                               |
 * | pausing them                               | `pause/`                                   |
 * | ranking it below the node                  | `priorities.ts`                            |
 * | resetting signals that the node ignores    | `default_signals.ts`                       |
 * | passing text and variables through a shell | `shell_words.ts`                           |
 * | a sandbox, and the shells around `bwrap`   | `sandbox.ts`, `sandbox_scripts.ts`         |
 * | what a sandbox sees of this machine        | `sandbox_host.ts`, `sandbox_mounts.ts`     |
 * | the links from `/etc` out of a sandbox     | `sandbox_links.ts`                         |
 * | a sandbox whose root is a container image  | `images/`                                  |
 * | telling its program from its own processes | `sandbox_processes.ts`                     |
 * | signalling only its first process          | `top_down_stop.ts`                         |
 * | a one-off command, and its terminal        | `command_process.ts`, `pseudo_terminal.ts` |
 * | reading a pipe at a log's rate             | `output_pipe.ts`                           |
 * | splitting output into lines                | `line_splitter.ts`, `log_lines.ts`         |
 * | signalling and ending a process group      | `process_group.ts`, `group_exit.ts`        |
 * | reading a program's `envFile`              | `read_env_file.ts`                         |
 * | reading a file for an isolated program     | `read_isolated_file.ts`                    |
 * | waiting for the groups of a crashed node   | `group_record.ts`                          |
 * | the process table; other files of `/proc`  | `process_table.ts`, `proc_files.ts`        |
 * | memory and CPU usage                       | `process_usage.ts`, `tree_meter.ts`        |
 *
 * @module
 */
export { GroupRecord, type RunningGroup } from "./group_record.ts";
export { startChildProgram } from "./child_program.ts";
export { checkMayRun } from "./may_run.ts";
export { SystemProcesses } from "./system_processes.ts";
export { hideFromPrograms, withoutSecrets } from "./environment.ts";
export { mayRun } from "./process_group.ts";
export { outputOf, type ProcessRow, processTable, TICK_MS } from "./process_table.ts";
export { bytesIn, type KernelFiles, numbersIn, parseKernelFiles } from "./proc_files.ts";
export { type ReadFiles, TreeMeter } from "./tree_meter.ts";

/**
 * What runs the programs of a node; loaded with the first of them.
 *
 * | owns                                            | file                                      |
 * |-------------------------------------------------|-------------------------------------------|
 * | all programs of a node, and what they need      | `programs.ts`, `check_program.ts`         |
 * | one program: what its machine decides, done     | `running_program.ts`, `program_view.ts`   |
 * | its calls, each answered once                   | `program_calls.ts`                        |
 * | one process, and what it says                   | `worker.ts`, `speech.ts`                  |
 * | the protocols                                   | `message_speech.ts`, `plain_speech.ts`    |
 * | which call an unreadable line was meant for     | `envelope.ts`                             |
 * | calls that a worker makes                       | `worker_calls.ts`                         |
 * | what workers wrote, and what became of them     | `log_book.ts`, `program_view.ts`          |
 * | programs that run on one member at a time       | `program_group.ts`                        |
 * | the memory of workers, where it is bounded      | `memory_watch.ts`                         |
 * | what operators ask                              | `serving_requests.ts`                     |
 * | other programs than before, by their file       | `config_request.ts`, `program_succession.ts` |
 * | how they take the place of those that there are | `program_succession.ts`                   |
 *
 * @module
 */
export { checkProgram, processesOf, recoveredProcesses } from "./check_program.ts";
export {
  applyConfig,
  type ChangingPrograms,
  type ReadPlans,
  reloadConfig,
} from "./config_request.ts";
export type { ProgramChanges } from "./program_succession.ts";
export { Programs } from "./programs.ts";
export type { OperatedProgram, OperatedPrograms, ProgramOrder } from "./serving_requests.ts";
export type { AcquireLock } from "./program_group.ts";
export type { CallForWorker } from "./worker_calls.ts";

/**
 * `muster exec`: runs a command in an application's live release. It loads on first use.
 *
 *     operator ─ muster.exec ─► a voter ─ muster.apps-command ─► the chosen member ─► the process
 *
 * One stream runs through both hops, so its credit bounds the memory, and losing either connection
 * cancels the command. Only the first hop sees the operator's rights; the second is for voters.
 *
 * | owns                                       | file                 |
 * |--------------------------------------------|----------------------|
 * | the first hop: authorization and routing   | `relay.ts`           |
 * | which member runs a command                | `choose_member.ts`   |
 * | running commands, and logging who ran them | `commands.ts`        |
 * | which worker and user `--worker` means     | `worker_commands.ts` |
 * | the connections of `muster tunnel`         | `tunnels.ts`         |
 * | what both need of their node               | `source.ts`          |
 * | bounds                                     | `limits.ts`          |
 *
 * @module
 */
export { Commands } from "./commands.ts";
export { relayCommand } from "./relay.ts";
export type { CommandSource, WorkerSource } from "./source.ts";

/**
 * Rounds: copies of an application's volumes at one moment, sent from their holder to its standby.
 * This directory knows nothing of the cluster.
 *
 *     holder                                   standby
 *     volumes ──── quiet files, by rsync ────► draft ◄── hard links ── complete round
 *        └─ pause ─► stage ──── by rsync ────►   └─────── commit ───────────┘
 *
 * As in the live migration of a virtual machine, the bulk goes first, while the programs run. A
 * listing during the pause shows which of those copies are still current, and everything else is
 * staged. The volumes are not read after the pause, so no later change can spoil the round.
 *
 * A *scan* lists the volumes, and an *audit* lists the draft. A file is *quiet*, or *settled*, if
 * its next write is certain to change its ctime. A *live pass* sends quiet files without a pause.
 *
 * Only tools in sandboxes touch the files. The node compares their listings: Deno itself can
 * neither name a file that is not UTF-8, nor read a ctime in nanoseconds. If a volume's files have
 * their own owners, the tools run in a user namespace, where those are the same on every host.
 *
 * | Job                                               | Files                         |
 * | ------------------------------------------------- | ----------------------------- |
 * | the steps of a round on the holder                | `sender.ts`                   |
 * | listing, pausing and staging the volumes          | `live_volumes.ts`, `stage.ts` |
 * | when a pause is worth another attempt             | `pause_backoff.ts`            |
 * | what the holder knows and asks of the standby     | `remote_copy.ts`              |
 * | listings, and what differs between two            | `listing.ts`, `plan.ts`       |
 * | what a live pass may have got wrong               | `doubts.ts`                   |
 * | the standby's complete round, and its next one    | `store.ts`, `draft.ts`        |
 * | keeping that round before a harmful one           | `kept_round.ts`               |
 * | messages and heartbeats                           | `channel.ts`                  |
 * | tools in sandboxes                                | `shell.ts`, `rsync.ts`        |
 * | shared                                            | `round.ts`, `limits.ts`       |
 *
 * @module
 */
export type { KeptVolume, Round, RoundDependencies, RoundOrder, SentRound } from "./round.ts";
export { RoundSender } from "./sender.ts";
export { RoundStore } from "./store.ts";

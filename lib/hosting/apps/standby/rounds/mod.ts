/**
 * Rounds: copies of an application's volumes at one moment, sent from their holder to its standby.
 * This directory knows nothing of the cluster.
 *
 *     holder                                          standby
 *     volumes ─► feed of changes ─► passes ─ patches ─► journal ─► complete round
 *                      ▲                                                 │
 *                      └────────── what differs, by rsync ◄──────────────┘
 *
 * A round costs what has changed, and the node keeps nothing for each file. The feed comes from
 * inotify. Where it has a gap, as after a restart, a dry run of rsync says what differs. A *patch*
 * has the changed blocks of a file, or another change of one path.
 *
 * Only tools in sandboxes touch the files. If a volume's files have their own owners, the tools run
 * in a user namespace, where those are the same on every host.
 *
 * | Job                                           | Files                                       |
 * | --------------------------------------------- | ------------------------------------------- |
 * | the steps of a round on the holder            | `sender.ts`, `remote_copy.ts`               |
 * | its passes, and the pause                     | `capture.ts`                                |
 * | mappings and comparisons, for the feed        | `live_volumes.ts`                           |
 * | the standby's rounds                          | `store.ts`, `receiver.ts`                   |
 * | its directory, and the draft of a round       | `store_directory.ts`, `draft.ts`            |
 * | keeping a round before a harmful one          | `kept_round.ts`, `listing.ts`               |
 * | the feed, patches and the journal             | `program/`, `program_process.ts`            |
 * | rounds with a member of 0.8.0                 | `previous_holder.ts`, `previous_standby.ts` |
 * | messages and heartbeats                       | `channel.ts`                                |
 * | tools in sandboxes                            | `shell.ts`, `rsync.ts`                      |
 * | shared                                        | `round.ts`, `limits.ts`                     |
 *
 * @module
 */
export type { KeptVolume, Round, RoundDependencies, RoundOrder, SentRound } from "./round.ts";
export { RoundSender } from "./sender.ts";
export { RoundStore } from "./store.ts";

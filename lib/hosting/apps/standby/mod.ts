/**
 * Standbys: a second copy of an application's default volumes, on which it starts again if their
 * *holder* fails. The holder sends the standby *rounds*, each with all files at one moment. With
 * `wait`, responses wait for a round (output commit): see `rules/holder_sync.ts`.
 *
 *     holder ── renews its lease, reports its last round ──► master ── commits ──► StandbyRecord
 *        └───── rounds ──► standby ◄── "what do you have?" ────┘
 *
 * There is one writer, because every process that has the volumes is killed when the holder's
 * *lease* ends. The master grants a lease only after a quorum read of the record, so the holder
 * changes in one of two ways:
 *
 *     takeover:  commit "no more leases" ─► wait until the last has expired ─► commit the holder
 *     handover:  a round ─► programs stop, the lease is given up ─► last round ─► commit the holder
 *
 * The last step is a compare-and-swap, so it fails if the record has allowed a lease meanwhile.
 * Members then move their directories to match the record, and never delete one that has data.
 *
 * | owns                                      | file          |
 * |-------------------------------------------|---------------|
 * | the decisions, as pure functions          | `rules/`      |
 * | a member as the holder or the standby     | `member/`     |
 * | copying the files                         | `rounds/`     |
 * | requests and reports                      | `messages.ts` |
 * | bounds                                    | `limits.ts`   |
 *
 * @module
 */
export {
  FAILED_STANDBY_AVOID_MS,
  HOLDER_LEASE_MS,
  HOLDER_SILENT_MS,
  STANDBY_START_MS,
} from "./limits.ts";
export * from "./messages.ts";
export * from "./rules/mod.ts";

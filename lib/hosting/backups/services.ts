/** Declares the services through which members reach the master about backups: see `backups.ts`. */
import {
  boolean,
  openObject,
  reply,
  type ReplyIn,
  shape,
  singleService,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import {
  type BACKUP_OPERATIONS,
  type BackupRequest,
  BACKUPS_SERVICE,
  REPOSITORY_ACCESS,
} from "./protocol/mod.ts";
import type { RecoveryOrder } from "./repository/mod.ts";

/** The reply to any of an operator's requests. */
export type BackupReply = ReplyIn<typeof BACKUP_OPERATIONS[BackupRequest["op"]]>;

/**
 * Takes an operator's request, which a member passes on to the master. `seesDetails` says that the
 * operator has the right `operate`, so a status may show the repository's address and error texts.
 */
export const BACKUPS_MASTER_SERVICE = singleService("muster.backups-master", { from: "member" }, {
  request: openObject(
    { request: shape<BackupRequest>({}, (body) => BACKUPS_SERVICE.parse(body)) },
    {
      seesDetails: boolean,
    },
  ),
  reply: reply<BackupReply>(),
});

/**
 * After `muster restore --from`, takes the `RecoveryOrder` that it has left in a node's data
 * directory: the repository, and the snapshots of releases and volumes that the master must fetch.
 * The node repeats the call until the reply is `true`, which says that the master has stored it.
 */
export const RECOVERY_SERVICE = singleService("muster.backups-recovery", { from: "voter" }, {
  request: openObject<RecoveryOrder>({
    access: REPOSITORY_ACCESS,
    from: unchecked(),
    releases: unchecked(),
    volumes: unchecked(),
  }),
  reply: reply<boolean>(),
});

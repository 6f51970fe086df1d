/** The services through which members reach the master's backups. */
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

/** Takes an operator's request, which a member passes on to the master. */
export const BACKUPS_MASTER_SERVICE = singleService("muster.backups-master", { from: "member" }, {
  request: openObject(
    { request: shape<BackupRequest>({}, (body) => BACKUPS_SERVICE.parse(body)) },
    {
      seesDetails: boolean,
    },
  ),
  reply: reply<BackupReply>(),
});

/** Takes the order that a restored node has found. The reply says whether that is recorded. */
export const RECOVERY_SERVICE = singleService("muster.backups-recovery", { from: "voter" }, {
  request: openObject<RecoveryOrder>({
    access: REPOSITORY_ACCESS,
    from: unchecked(),
    releases: unchecked(),
    volumes: unchecked(),
  }),
  reply: reply<boolean>(),
});

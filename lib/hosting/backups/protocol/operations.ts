import {
  array,
  boolean,
  integer,
  matching,
  object,
  operation,
  reply,
  type RequestOf,
  tableService,
} from "../../../base/core/shapes/mod.ts";
import { PURGED_NAMES } from "../../apps/protocol/mod.ts";
import { REPOSITORY_ACCESS } from "./access.ts";
import {
  KEPT_RUNS,
  LONGEST_ARCHIVE_MS,
  LONGEST_INTERVAL_MS,
  REPLAY_ARGUMENTS,
  SHORTEST_INTERVAL_MS,
} from "./limits.ts";
import type { BackupStatus, TaskView } from "./views.ts";

/** What is said of a cluster that has applications, and no repository. */
export const NO_BACKUPS = "The applications have no backups: see muster backups setup --help";
/** The id of a run: the end of its cluster's id, and its number. */
export const RUN_ID = /^[\w-]{1,8}-\d{1,15}$/;

const id = matching("the id of a run", RUN_ID);
const name = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);
const names = array(name, PURGED_NAMES);
const node = matching("a member", /^.{1,256}$/);
const task = matching("an id", /^[\w-]{1,64}$/);
const count = integer(0, KEPT_RUNS);
const at = integer(0, 2 ** 48);
const theTask = reply<TaskView>("the task");

/** The operations of {@linkcode BACKUPS_SERVICE}. The caller chooses the id of a `task`. */
export const BACKUP_OPERATIONS = {
  status: operation({
    description: "Describes the settings, the last run and the age of each volume's backup.",
    request: object({}),
    reply: reply<BackupStatus>("the status"),
    rights: ["see"],
  }),
  setup: operation({
    description: "Starts to check and store a repository, a schedule, or both.",
    request: object({ task }, {
      access: REPOSITORY_ACCESS,
      isNew: boolean,
      everyMs: integer(SHORTEST_INTERVAL_MS, LONGEST_INTERVAL_MS),
      keep: object({}, { hourly: count, daily: count, weekly: count }),
      keepArchiveMs: integer(SHORTEST_INTERVAL_MS, LONGEST_ARCHIVE_MS),
    }),
    reply: theTask,
    rights: ["admin"],
    audited: true,
  }),
  off: operation({
    description: "Stops backups, and deletes the stored credentials. The repository stays.",
    request: object({ task }),
    reply: theTask,
    rights: ["admin"],
    audited: true,
  }),
  run: operation({
    description: "Starts a run, after the one in progress.",
    request: object({ task }),
    reply: theTask,
    rights: ["operate"],
    audited: true,
  }),
  list: operation({
    description: "Starts to list the runs of this cluster, and of those it was restored from.",
    request: object({ task }),
    reply: theTask,
    rights: ["operate"],
  }),
  verify: operation({
    description: "Starts to read back the latest run, or the run that `at` or `id` selects.",
    request: object({ task }, { at, id }),
    reply: theTask,
    rights: ["operate"],
  }),
  "restore-volume": operation({
    description: "Starts to replace a volume with the backup that `at` or `id` selects, by " +
      "default the latest.",
    request: object({ task, app: name, volume: name }, { at, id, node }),
    reply: theTask,
    rights: ["admin"],
    audited: true,
  }),
  "plan-restore": operation({
    description: "Starts to check that one backup restores the volumes of `apps`, and the " +
      "archives of `servers` to its beginning.",
    request: object({ task, apps: names, servers: names }, { at, id, node }),
    reply: theTask,
    rights: ["admin"],
  }),
  "plan-replay": operation({
    description: "Starts to find the time `at`, or else the latest, in a volume's archive.",
    request: object({ task, app: name, volume: name }, { at }),
    reply: theTask,
    rights: ["admin"],
  }),
  replay: operation({
    description: "Starts a volume's `replay` command for a plan from `plan-replay`. It stops " +
      "unless the caller polls with `follow`.",
    request: object({
      task,
      app: name,
      volume: name,
      at,
      history: matching("the id of a history", /^[\w/-]{1,256}$/),
      args: array(matching("an argument", /^[^\0]{0,1024}$/), REPLAY_ARGUMENTS),
    }),
    reply: theTask,
    rights: ["admin"],
    audited: true,
  }),
  forget: operation({
    description: "Starts to delete the last backups of a deleted application or volume.",
    request: object({ task, app: name }, { volume: name }),
    reply: theTask,
    rights: ["admin"],
    audited: true,
  }),
  follow: operation({
    description: "Describes a task, once it has ended or after half a second.",
    request: object({ task }),
    reply: theTask,
    rights: ["operate"],
  }),
};

/** @internal The service for backups, which only the members of a secured cluster have. */
export const BACKUPS_SERVICE = tableService(
  "muster.backups",
  { from: "anyone", token: "direct" },
  BACKUP_OPERATIONS,
);

/** A request, as it travels. */
export type BackupRequest<
  Op extends keyof typeof BACKUP_OPERATIONS = keyof typeof BACKUP_OPERATIONS,
> = Extract<RequestOf<typeof BACKUPS_SERVICE>, { op: Op }>;

import type { JsonObject } from "../../../base/core/mod.ts";
import type { QueueOptions, ScheduleOptions } from "../../../messaging/queues/protocol/mod.ts";
import { conforms } from "../../workers/configuration/mod.ts";
import { APP_NAME, type BuildOptions, type VolumeOptions } from "./fields.ts";
import type { ImageFields } from "./image_source.ts";
import type { Names } from "./names.ts";
import type { StandbyOptions } from "./standby_rules.ts";

/** A validated application file. It is plain JSON, and as it is read, a valid file again. */
export type Application = ImageFields & {
  /** The application's name, which is safe as a file name. */
  readonly name: string;
  /** The application that it is an environment of. `name` is that, a dash, and the environment. */
  readonly environmentOf?: string;
  /** The group of applications that it belongs to. */
  readonly project?: string;
  /** The project that an admin's deploy may move it from; empty for none. */
  readonly formerProject?: string;
  /** Variables for the hooks and all programs; absent if there are none. */
  readonly env?: Readonly<Record<string, string>>;
  /** In a release: hooks and commands also get the variables on which all programs agree. */
  readonly sharesEnv?: true;
  /** The secrets of all programs, hooks and commands; absent if there are none. */
  readonly secrets?: readonly string[] | "*";
  /** The programs whose private ports it needs, as `APP/PROGRAM`; absent if there are none. */
  readonly uses?: readonly string[];
  /** The host names that lead to programs of its project; absent if there are none. */
  readonly names?: Names;
  /** The volumes by name; absent if there are none. */
  readonly volumes?: Readonly<Record<string, VolumeOptions>>;
  /** Set if another member keeps a copy of the volumes, to take over: see `standbyOptionsOf`. */
  readonly standby?: true | Partial<StandbyOptions>;
  /** The paths of `VOLUME` that need no volume; absent if there are none. */
  readonly ephemeral?: readonly string[];
  /** Runs on every member, in the release directory. */
  readonly install?: readonly string[];
  /** Runs after `install`; in `muster dev`, after every change. See {@linkcode hookOf}. */
  readonly build?: readonly string[] | BuildOptions;
  /** Runs on one member, before any program is switched. */
  readonly migrate?: readonly string[];
  /** Milliseconds for each hook, if the default does not suit. */
  readonly hookTimeoutMs?: number;
  /** The programs as they were written: see {@linkcode programsOf}. */
  readonly programs: Readonly<Record<string, JsonObject>>;
  /** The singleton groups. */
  readonly groups: JsonObject;
  /** The options of each declared queue. */
  readonly queues: Readonly<Record<string, Partial<QueueOptions>>>;
  /** The declared schedules. */
  readonly schedules: Readonly<Record<string, ScheduleOptions>>;
};

/** The rule for {@linkcode isAppName}, for error messages. */
export const APP_NAME_RULE: string = `expected ${APP_NAME.expected}`;

/** Whether a value can name an application. */
export function isAppName(name: unknown): name is string {
  return conforms(name, APP_NAME.schema);
}

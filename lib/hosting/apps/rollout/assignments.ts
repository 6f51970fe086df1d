import type { NodeId } from "../../../base/core/mod.ts";
import type { SecretVersions } from "../../secrets/mod.ts";
import type { HttpOptions } from "../../workers/mod.ts";
import type { PrivatePort } from "../config/mod.ts";
import type { ReleaseFiles } from "../files/mod.ts";
import { imageFieldsOf, type MemberProgress } from "../protocol/mod.ts";
import {
  type AppRecord,
  partsOf,
  type ReleaseContents,
  releaseOf,
  type Rollout,
  rolloutOf,
  type StandbyRecord,
  type StrayMigration,
  type Target,
  type VolumeRecords,
} from "../records.ts";
import type { Placement, ProgramReport } from "../placement/mod.ts";

/**
 * A step that members carry out, one at a time. `wait` and `stop` do nothing, so their outcome
 * shows that an earlier `migrate` has ended. `stop` interrupts it first.
 */
export type TaskStep =
  | "copy"
  | "build"
  | "install"
  | "migrate"
  | "switch"
  | "revert"
  | "wait"
  | "stop";

/** A target, with all that a member needs to run it. */
export interface Deployment {
  /** The release. */
  readonly release: ReleaseContents;
  /** The versions of its secrets. */
  readonly secrets: SecretVersions;
  /** Where its programs run, unless tags alone decide. It is no part of its identity. */
  readonly placement?: Placement | undefined;
}

/** What a member does once, and reports on. A step includes `copy` and `install`. */
export interface Task {
  /** Names the rollout and the step. */
  readonly key: string;
  /** The step. */
  readonly step: TaskStep;
  /** What it applies to; `null` stops the application. */
  readonly to: Deployment | null;
  /** The member that had the files first. */
  readonly source?: NodeId | undefined;
}

/** What the master wants of one member for one application. */
export interface Assignment {
  /** The application. */
  readonly app: string;
  /** What the member should run. While it has no task, it keeps trying to. */
  readonly run: Deployment | null;
  /** Its part in the rollout in progress. */
  readonly task?: Task | undefined;
  /** The releases whose files it keeps, in addition to the one that it runs. */
  readonly keep: readonly { readonly number: number; readonly files: ReleaseFiles }[];
  /** Which directories are its volumes. */
  readonly volumes?: VolumeRecords;
  /** Who holds them and who stands by, if it has a standby. */
  readonly standby?: StandbyRecord;
  /** The ports of the programs in `uses`. */
  readonly usedPorts?: readonly PrivatePort[];
  /** The sites of the live release, which `run` omits while it is held or being replaced. */
  readonly liveSites?: readonly HttpOptions[];
  /** The release that was live at its last undeploy, as long as the history has that. */
  readonly undeployed?: number;
  /** Set while the member is drained. */
  readonly isDrained?: true;
  /** Set while the application is in maintenance. */
  readonly isInMaintenance?: true;
  /** The id of its pause, in which the member keeps `run` and its sites, but starts no process. */
  readonly pause?: number;
  /** See `Pause.keepsPrograms`. */
  readonly keepsPrograms?: true;
  /** Set if the pause ends with its turn in the rollout. Another member may be serving by now. */
  readonly awaitsTurn?: true;
}

/** What a build with outputs has made. */
export interface Built {
  /** The release's files, with the outputs. */
  readonly files: ReleaseFiles;
  /** The member's architecture and operating system. */
  readonly platform: string;
}

/** How a task ended. */
export interface Outcome {
  /** The task's key. */
  readonly key: string;
  /** Why it failed; absent if it succeeded. */
  readonly error?: string | undefined;
  /** The last lines of output of what failed, or of the hooks that succeeded. */
  readonly output?: readonly string[] | undefined;
  /** The result of the step `build`. */
  readonly built?: Built | undefined;
}

/** What a member tells the master about one application. */
export interface AppReport {
  /** The application. */
  readonly app: string;
  /** The release that it runs. */
  readonly release: number | null;
  /** Whether that is what it was told to run. */
  readonly isCurrent: boolean;
  /** The ids of the files of the releases that it has installed. */
  readonly installed: readonly string[];
  /** The outcome of its current task, once that has ended. */
  readonly outcome?: Outcome | undefined;
  /** Why its last attempt to start or catch up failed, or which program is crash-looping. */
  readonly problem?: string | undefined;
  /** Set while its proxy answers with the maintenance page. */
  readonly isInMaintenance?: boolean;
  /** The id of a pause that is on its disk, once no process of the application is left. */
  readonly pause?: number | undefined;
  /** The programs that it has; only if it was sent a placement, or if one of them is stopped. */
  readonly programs?: readonly ProgramReport[] | undefined;
}

/** A member keeps its finished task until the next, so that it starts no catch-up in between. */
const TASKS: Readonly<Partial<Record<MemberProgress, TaskStep>>> = {
  copying: "copy",
  copied: "copy",
  building: "build",
  installing: "install",
  installed: "install",
  migrating: "migrate",
  switching: "switch",
  switched: "switch",
  reverting: "revert",
  reverted: "revert",
};

/** The key of the task of a member in that state. */
export function taskKey({ number, id, pending }: Rollout, state: MemberProgress): string {
  // The files are copied a second time after a build.
  return `${number}/${id}/${TASKS[state]}${pending?.built ? "-built" : ""}`;
}

/** The task by which a member shows that a stray `migrate` has ended. */
export function strayTask({ rollout, isCanceled }: StrayMigration): Pick<Task, "key" | "step"> {
  const step = isCanceled ? "stop" : "wait";
  return { key: `${rollout}/${step}`, step };
}

/** What a member's process, identified by `boot`, should do for an application. */
export function assignmentOf(record: AppRecord, node: NodeId, boot: string): Assignment {
  const rollout = rolloutOf(record);
  const keep = [...record.releases, ...rollout?.pending === undefined ? [] : [rollout.pending]]
    .flatMap(partsOf);
  const { name: app, strayMigration: stray, volumes } = record;
  const undeploy = record.rollouts.find(({ kind, step }) => kind === "undeploy" && step === "done");
  const idle = {
    app,
    run: deploymentOf(record, record.live),
    keep,
    ...undeploy?.from && { undeployed: undeploy.from.release },
    ...volumes && { volumes },
    ...record.standby && { standby: record.standby },
    ...record.maintenance && { isInMaintenance: true as const },
    ...pauseOf(record, node),
  };
  if (stray?.node === node) return { ...idle, task: { ...strayTask(stray), to: idle.run } };
  const state = rollout?.members.find(({ id }) => id === node)?.state ?? "away";
  const step = TASKS[state];
  if (rollout === undefined || step === undefined) return idle;
  // A restarted process cannot know whether its predecessor ran the hook.
  const isForOther = rollout.migration?.boot !== boot || rollout.isInterrupted === true;
  if (step === "migrate" && isForOther) return idle;
  const to = step === "revert" ? idle.run : deploymentOf(record, rollout.to);
  const task = { key: taskKey(rollout, state), step, to, source: rollout.source };
  return { ...idle, run: step === "switch" ? to : idle.run, task };
}

/** A member goes from a pause straight to the new release, so that its programs start once. */
function pauseOf(
  record: AppRecord,
  node: NodeId,
): Pick<Assignment, "pause" | "keepsPrograms" | "awaitsTurn"> {
  const { pause } = record;
  if (!pause) return {};
  const paused = { pause: pause.id, ...pause.keepsPrograms && { keepsPrograms: true as const } };
  const rollout = rolloutOf(record);
  if (pause.restore || rollout?.kind === "undeploy") return paused;
  if (rollout?.step === "revert") return {};
  if (rollout?.step !== "switch") return paused;
  const state = rollout.members.find(({ id }) => id === node)?.state ?? "away";
  return TASKS[state] === "switch" ? {} : { ...paused, awaitsTurn: true };
}

/** The `liveSites` of an application's assignments, if it has any. */
export function liveSites(record: AppRecord): Pick<Assignment, "liveSites"> {
  const programs = Object.values(releaseOf(record, record.live)?.application.programs ?? {});
  const sites = programs.flatMap(({ http }) => http ? [http as HttpOptions] : []);
  return sites.length === 0 ? {} : { liveSites: sites };
}

/** A string that is equal for equal deployments. */
export function identityOf(deployment: Deployment | null): string {
  if (deployment === null) return "";
  const { release: { number, id }, secrets } = deployment;
  return `${number}/${id}/${Object.entries(secrets).sort().join()}`;
}

function deploymentOf(record: AppRecord, target: Target | null): Deployment | null {
  const release = releaseOf(record, target);
  if (target === null || release === undefined) return null;
  const { number, id, application, files, base, built } = release;
  // A member follows the volumes by their records, as every version does.
  const placement = record.placements?.[number];
  return {
    release: {
      number,
      id,
      application,
      files,
      ...base && { base },
      ...built && { built },
      ...imageFieldsOf(release),
    },
    secrets: target.secrets,
    ...placement && { placement },
  };
}

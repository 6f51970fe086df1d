import { ClusterError, type JsonObject } from "../../../base/core/mod.ts";
import type { ReleaseImage } from "./images.ts";
import type { RolloutView } from "./views.ts";

/** Why no member runs an application. */
export interface Pause {
  /** Tells it from the application's other pauses. Members confirm it by that. */
  readonly id: number;
  /**
   * Set while its project's data may be half restored from this backup. Any other pause ends with
   * the project's operation at the latest.
   */
  readonly restore?: { readonly backup: string };
  /** Set if its programs run on. Members then refuse only commands and tunnels. */
  readonly keepsPrograms?: true;
}

/** The last deploy of its project that has changed an application, or tried to. */
export interface ProjectChange {
  /** The number of that operation, which is greater for a later deploy. */
  readonly deploy: number;
  /** When the rollout began, in Unix milliseconds. */
  readonly at: number;
  /** The release that was live before; `null` for a new application. */
  readonly from: number | null;
  /** The new release; `null` for an undeploy. */
  readonly to: number | null;
}

/** Says why an application is paused, and how that ends. */
export function pauseNote(project: string, { restore }: Pause): string {
  return restore === undefined
    ? `paused by a deploy or restore of ${project}, which ends by itself`
    : `paused until the restore of the backup ${restore.backup} has finished: see ` +
      `muster volume restore --project ${project}`;
}

/** A member that is cut off keeps running its programs, and one that returns starts them. */
export function awayError(app: string, members: readonly string[]): ClusterError {
  const reason = `Cannot pause ${app} without ${members.join(", ")}: bring that back, or use ` +
    "muster remove for a member that is gone for good";
  return new ClusterError("UNAVAILABLE", reason, { retryable: false });
}

/** A volume of one of a project's applications. */
export interface ProjectVolume {
  /** Its name. */
  readonly name: string;
  /** Where it appears in the live release, or else in the last one that was deployed with it. */
  readonly path: string;
  /** Whether the live release declares it. */
  readonly isDeclared: boolean;
}

/** The settings that an application has now, which the next deploy of its Compose file keeps. */
export interface StoredChoices {
  /** Whether it has `"users": "image"`. Its volumes decide, if its release disagrees. */
  readonly hasImageUsers: boolean;
  /** For each program, whether it asks for its image's `HEALTHCHECK`. */
  readonly imageChecks: Readonly<Record<string, boolean>>;
}

/** One of a project's applications. */
export interface ProjectApp {
  /** Its name. */
  readonly name: string;
  /** Whether it is deployed. If not, it is listed because it has volumes or secrets. */
  readonly isDeployed: boolean;
  /** Its volumes, by name. */
  readonly volumes: readonly ProjectVolume[];
  /** Absent if no release is live. */
  readonly live?: {
    /** The release's number. */
    readonly release: number;
    /** Its `services.json`. Absent unless the caller may deploy the application. */
    readonly application?: JsonObject;
    /** Its image, if it has one. Absent unless the caller may deploy the application. */
    readonly image?: ReleaseImage;
    /** See `ReleaseImages.programImages`. It is absent in the same case. */
    readonly programImages?: Readonly<Record<string, ReleaseImage>>;
  };
  /** Absent if it has neither a live release nor volumes. */
  readonly choices?: StoredChoices;
  /** The rollout in progress, without output. */
  readonly rollout?: RolloutView;
  /** See `AppView.needs`. */
  readonly needs?: readonly string[];
  /** Absent until a deploy of its Compose file has changed it. */
  readonly change?: ProjectChange;
  /** Set while it is paused. */
  readonly pause?: Pause;
  /** Set if a server has replaced its program. It is then not deployed, and cannot be. */
  readonly redirect?: {
    /** The replaced program, as `APP/PROGRAM`. */
    readonly program: string;
    /** The server's application. */
    readonly server: string;
    /** When it was replaced, in Unix milliseconds. */
    readonly since: number;
  };
}

/** A program of a project, and the server that is to replace it. */
export interface Redirection {
  /** The project. */
  readonly project: string;
  /** As `APP/PROGRAM`. */
  readonly program: string;
  /** The server's application. */
  readonly server: string;
}

/** What it takes to replace a program with a server. */
export interface RedirectPlan {
  /** Whether the server has replaced it. */
  readonly isDone: boolean;
  /** The applications with a host name for it, which must be paused if it runs. */
  readonly clients: readonly string[];
  /** Set while all members have paused them. It changes if anything may have written since. */
  readonly stamp?: string;
}

/** A member that accepts deploys. */
export interface ProjectHost {
  /** Its name. */
  readonly name: string;
  /** The tags that a program's `on` can ask for. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether it may vote. If not, it runs only the applications that it is approved for. */
  readonly isTrusted: boolean;
  /** Whether it has `--user-pool`, and so can run an application with `"users": "image"`. */
  readonly hasUserPool: boolean;
}

/** What the cluster has of a project. */
export interface ProjectView {
  /** By name; empty for a new project. */
  readonly apps: readonly ProjectApp[];
  /**
   * Its undeployed applications without volumes or secrets, which may have left logs and
   * certificates. Any project may take their names. Absent if there are none.
   */
  readonly formerApps?: readonly string[];
  /** The `change` of those among them that have one, by name. */
  readonly formerChanges?: Readonly<Record<string, ProjectChange>>;
  /** Its former applications that have volumes again, as after a purge and a restore. */
  readonly restoredApps?: readonly string[];
  /** The members that accept deploys, up or not. */
  readonly hosts: readonly ProjectHost[];
  /** Whether the cluster is secured. */
  readonly canStoreSecrets: boolean;
  /** How many more applications fit. One that is deployed or has volumes is already counted. */
  readonly freeApps: number;
}

/** Hides `services.json` and images from callers who may not deploy: `env` can hold passwords. */
export function withFilesOf(view: ProjectView, mayDeploy: (app: string) => boolean): ProjectView {
  const apps = view.apps.map((app) =>
    app.live === undefined || mayDeploy(app.name)
      ? app
      : { ...app, live: { release: app.live.release } }
  );
  return { ...view, apps };
}

/** Whether an application uses its images' users, or any of their `HEALTHCHECK`s. */
export function isAnyChosen({ hasImageUsers, imageChecks }: StoredChoices): boolean {
  return hasImageUsers || Object.values(imageChecks).includes(true);
}

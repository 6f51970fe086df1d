import type { JsonObject } from "../../../base/core/mod.ts";
import type { ReleaseImage } from "./images.ts";
import type { RolloutView } from "./views.ts";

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
  /** Absent if it has neither a live release nor volumes, or the master is older than 0.8.0. */
  readonly choices?: StoredChoices;
  /** The rollout in progress, without output. */
  readonly rollout?: RolloutView;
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
  /** Set if it is older than 0.8.0. */
  readonly isOlder?: true;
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
  /** The members that accept deploys, up or not. Absent if the master is older than 0.8.0. */
  readonly hosts?: readonly ProjectHost[];
  /** Set while a member that may vote is older than 0.8.0. */
  readonly isUpgrading?: true;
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

/** Whether any choice differs from what versions before 0.8.0 did. */
export function isAnyChosen({ hasImageUsers, imageChecks }: StoredChoices): boolean {
  return hasImageUsers || Object.values(imageChecks).includes(true);
}

import type { NodeId, Signal } from "../../base/core/mod.ts";

/** Secrets by name, each with its version. Setting or deleting one gives it a higher version. */
export type SecretVersions = Readonly<Record<string, number>>;

/** Secrets by name, each with its value. */
export type SecretValues = Readonly<Record<string, string>>;

/** The secrets that an application runs with. Their versions are kept after newer ones are set. */
export interface SecretsInUse {
  /** What the live release runs with, and what a restarted program gets. */
  readonly live: SecretVersions;
  /** What a rollout in progress switches to. */
  readonly rolling?: SecretVersions | undefined;
  /** What a rollback of its project returns to. These are kept unless their space is needed. */
  readonly former?: SecretVersions | undefined;
  /** Whether it takes a secret only through `"*"`, so that adding or deleting that is a rollout. */
  isOptional?(name: string): boolean;
  /** The secrets that it names in `basicAuth`. */
  readonly logins?: readonly string[];
}

/** A project's request to store an application's secrets for its next deploy. */
export interface Staging {
  /** The application. */
  readonly app: string;
  /** The project. */
  readonly project: string;
  /** Whether it only compares, and stores nothing. */
  readonly isDryRun: boolean;
  /** Whether its token lacks `admin`. */
  readonly isRestricted: boolean;
}

/** Where the latest value of a secret came from. */
export interface SecretOrigin {
  /** Its application. */
  readonly app: string;
  /** Its name. */
  readonly name: string;
  /** When it was set, in Unix milliseconds. */
  readonly setAt: number;
  /** The project that staged it; absent if an operator set it. */
  readonly stagedBy?: string;
}

/** What secrets need to know about deploys. */
export interface SecretUsers {
  /**
   * Whether a member may have a secret, because a program or hook that gets it is placed there.
   * Called on any member that holds the key, which may have no quorum.
   */
  mayHave(node: NodeId, app: string, name: string): boolean;
  /** The versions in use, from the local copy; `undefined` if the application is not deployed. */
  inUse(app: string): SecretsInUse | undefined;
  /**
   * On the master: resolves once the live release runs with these versions or later ones.
   *
   * @throws {ClusterError} why the rollout failed, after which the previous versions stay live.
   */
  rolled(app: string, versions: SecretVersions, signal: AbortSignal): Promise<void>;
  /** On the master: the names of the members that have missed the rollout of these versions. */
  behind(app: string, versions: SecretVersions): Promise<string[]>;
  /** On the master: by application, the secrets that have not been set again since a restore. */
  lost?(): Promise<ReadonlyMap<string, readonly string[]>>;
  /** On the master: stops reporting a secret as lost. Returns whether it was. */
  forget?(app: string, name: string): Promise<boolean>;
  /**
   * On the master: calls `stage` while no deploy can start, and tells it which secrets must stay.
   *
   * @throws {ClusterError} if the application is another project's, is in a rollout, or still
   * needs an admin's first deploy.
   */
  admit?<Result>(
    staging: Staging,
    stage: (isNeeded: (name: string) => boolean) => Promise<Result>,
  ): Promise<Result>;
  /** On the master: throws if a value that needs isolation could not be rolled out. */
  checkIsolated?(): Promise<void>;
}

/**
 * The secrets of a secured cluster, as deploys use them.
 *
 * A rollout records the versions that it starts with, and members fetch exactly those. So a new
 * value whose rollout fails reaches no program, not even after a restart.
 */
export interface AppSecrets {
  /** Fires with an application whose latest versions changed in the local copy. */
  readonly onChange: Signal<[app: string]>;
  /** The latest version of each secret, from the local copy. Some may be deletions. */
  latest(app: string): SecretVersions;
  /** The secrets of one application or of all, from the local copy, without deletions. */
  origins(app?: string): readonly SecretOrigin[];
  /** Whether a version is a deletion, which is rolled out as a value is, and sets no variable. */
  isDeletion(app: string, name: string, version: number): boolean;
  /** Whether the local copy has these versions. Those of a release in a backup are gone. */
  has(app: string, versions: SecretVersions): boolean;
  /** The names of those that a project's deploy has stored, from the local copy. */
  staged(app: string, versions: SecretVersions): string[];
  /** The name of one of these that was set without `admin`, from the local copy. */
  needingIsolation(app: string, versions: SecretVersions): string | undefined;
  /** On the master: warnings about the latest versions of these secrets of `basicAuth`. */
  loginWarnings(app: string, names: readonly string[]): string[];
  /** On the master: the secrets of all applications whose latest or live values match. */
  matching(pattern: RegExp): Promise<{ app: string; name: string }[]>;
  /** On the master: deletes those secrets of an undeployed application that have these versions. */
  purge(app: string, secrets: readonly { name: string; version: number }[]): Promise<void>;
  /** On the master: brings the local copy up to date. */
  refresh(): Promise<void>;
  /**
   * Gets values from a member that holds the key. It makes one attempt.
   *
   * @param isolates whether they are for a sandbox. If not, those set without `admin` are refused.
   * @throws {ClusterError} `UNAVAILABLE` while no holder is reachable, `FORBIDDEN` if this member
   * may not have one, `BAD_REQUEST` if a version does not exist. The message is fit for `ps`.
   */
  values(
    app: string,
    versions: SecretVersions,
    signal?: AbortSignal,
    isolates?: boolean,
  ): Promise<SecretValues>;
}

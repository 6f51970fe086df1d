import type { VolumeList } from "./volume_views.ts";

/** What outlasts an application's undeploy, apart from databases, which only their server knows. */
export interface Leftovers extends Pick<VolumeList, "volumes" | "silent"> {
  /** Whether it has yet to be undeployed. */
  readonly isDeployed: boolean;
  /** Its latest rollout's number, or 0. `undeploy` and `purge` take it to detect a later one. */
  readonly after: number;
  /** The latest version of each of its secrets. */
  readonly secrets: readonly { readonly name: string; readonly version: number }[];
  /** Its automatic certificates, each with the other applications that have that host name. */
  readonly certificates: readonly { readonly host: string; readonly users: readonly string[] }[];
  /** What refers to its loopback ports or volumes, such as `the secret REDIS_URL of shop`. */
  readonly users: readonly string[];
  /** Its deployed environments, such as `shop-staging`. They are separate applications. */
  readonly environments: readonly string[];
  /** The servers of `muster postgres` that have data, also undeployed ones. */
  readonly servers: readonly string[];
}

/**
 * The other applications' secrets and releases that refer to an application's *link*: the login and
 * databases that `muster postgres link` gave it. They are worded like `Leftovers.users`.
 */
export interface LinkUsers {
  /** Those that contain its password, or a URL with its role. */
  readonly login: readonly string[];
  /** Those that contain a URL of one of its databases. */
  readonly databases: readonly string[];
}

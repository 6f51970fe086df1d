import type { VolumeList } from "./volume_views.ts";

/** What outlasts an application's undeploy, apart from databases, which only their server knows. */
export interface Leftovers extends Pick<VolumeList, "volumes" | "silent"> {
  /** Whether it has yet to be undeployed. */
  readonly isDeployed: boolean;
  /** The number of its latest rollout, or 0: pass it to `undeploy` and `purge`. */
  readonly after: number;
  /** The latest version of each of its secrets. */
  readonly secrets: readonly { readonly name: string; readonly version: number }[];
  /** Its automatic certificates, each with the other applications that have that host name. */
  readonly certificates: readonly { readonly host: string; readonly users: readonly string[] }[];
  /** What refers to its private ports or volumes, such as `the secret REDIS_URL of shop`. */
  readonly users: readonly string[];
  /** Its environments that are deployed. They are separate applications. */
  readonly environments: readonly string[];
  /** The servers of `muster postgres` that have data, also undeployed ones. */
  readonly servers: readonly string[];
}

/** Where other applications refer to an application's link, in the form of `Leftovers.users`. */
export interface LinkUsers {
  /** What has its password, or a URL with its role. */
  readonly login: readonly string[];
  /** What has a URL of one of its databases. */
  readonly databases: readonly string[];
}

import {
  ClusterError,
  isJsonObject,
  type JsonObject,
  type Millis,
  tryParseJson,
} from "../../../base/core/mod.ts";

/** A login saved by `muster login`. */
export interface SavedCluster {
  /** Member addresses. */
  readonly addresses: readonly string[];
  /** The access token. */
  readonly token: string;
  /** When the members were last looked up, in milliseconds since 1970. */
  readonly seenAt?: Millis;
  /** Each member's SSH destination, by its address. */
  readonly ssh?: Readonly<Record<string, string>>;
  /** The destination that the last command went through, if it needed SSH. */
  readonly gateway?: string | undefined;
}

/** A user's saved logins. */
export interface SavedClusters {
  /** The name of the default login. */
  readonly current?: string | undefined;
  /** The logins by name. */
  readonly contexts: Readonly<Record<string, SavedCluster>>;
}

/** Where a user's settings are read from. */
export interface UserSettings {
  /** Reads an environment variable, if that is permitted. */
  environment(name: string): string | undefined;
  /** Reads a text file, or fails with `NOT_PERMITTED`. */
  readFile(path: string): Promise<string>;
}

/** The path of the logins file; `undefined` if the environment is unreadable or names no home. */
export function contextsPath(
  { environment }: Pick<UserSettings, "environment">,
): string | undefined {
  // An empty variable counts as unset (XDG Base Directory Specification).
  const given = (name: string) => environment(name) || undefined;
  const home = given("HOME");
  const folder = given("XDG_CONFIG_HOME") ?? given("APPDATA") ??
    (home === undefined ? undefined : `${home}/.config`);
  return folder === undefined ? undefined : `${folder}/muster.contexts.json`;
}

/**
 * Reads the saved logins. A missing or unreadable file has none.
 *
 * @throws {ClusterError} `BAD_REQUEST` if the file is malformed.
 */
export async function readContexts(machine: UserSettings): Promise<SavedClusters> {
  const path = contextsPath(machine);
  const text = path === undefined ? "" : await machine.readFile(path).catch(unlessDamaged);
  if (text === "") return { contexts: {} };
  const found = tryParseJson(text);
  const contexts = isJsonObject(found) ? found["contexts"] : undefined;
  if (!isJsonObject(contexts) || !Object.values(contexts).every(isSavedCluster)) {
    throw new ClusterError("BAD_REQUEST", `${path} is damaged: remove it, and log in again`);
  }
  const current = (found as JsonObject)["current"];
  return {
    contexts: contexts as SavedClusters["contexts"],
    ...(typeof current === "string" ? { current } : {}),
  };
}

function unlessDamaged(error: ClusterError): string {
  if (error.code === "NOT_PERMITTED") return "";
  throw error;
}

function isSavedCluster(value: unknown): boolean {
  return isJsonObject(value) && typeof value["token"] === "string" &&
    Array.isArray(value["addresses"]);
}

import { ClusterError, isJsonObject, type JsonObject, type Millis } from "../core/mod.ts";

/** A cluster that a person logged in to. */
export interface SavedCluster {
  /** Members to go through. */
  readonly addresses: readonly string[];
  /** The token to use it with. */
  readonly token: string;
  /** When the members were last looked up, in milliseconds since 1970. */
  readonly seenAt?: Millis;
}

/** The clusters that a person logged in to, and which one is meant without a word. */
export interface SavedClusters {
  /** The name of the one that is meant by default. */
  readonly current?: string | undefined;
  /** By their names. */
  readonly contexts: Readonly<Record<string, SavedCluster>>;
}

/** Where a user's settings are read from. */
export interface UserSettings {
  /** Reads an environment variable, if that is permitted. */
  environment(name: string): string | undefined;
  /** Reads a text file, or fails with `NOT_PERMITTED`. */
  readFile(path: string): Promise<string>;
}

/** Where a person's configuration is; `undefined` where the environment may not be read. */
export function contextsPath(
  { environment }: Pick<UserSettings, "environment">,
): string | undefined {
  // One that is empty says nothing (XDG Base Directory Specification).
  const given = (name: string) => environment(name) || undefined;
  const home = given("HOME");
  const folder = given("XDG_CONFIG_HOME") ?? given("APPDATA") ??
    (home === undefined ? undefined : `${home}/.config`);
  return folder === undefined ? undefined : `${folder}/muster.contexts.json`;
}

/**
 * Reads the clusters that a person logged in to: none where that may not be read, or is not there.
 *
 * @throws {ClusterError} `BAD_REQUEST` when the file is no such file.
 */
export async function readContexts(machine: UserSettings): Promise<SavedClusters> {
  const path = contextsPath(machine);
  const text = path === undefined ? "" : await machine.readFile(path).catch(unlessDamaged);
  if (text === "") return { contexts: {} };
  const found = parsed(text);
  const contexts = isJsonObject(found) ? found["contexts"] : undefined;
  if (!isJsonObject(contexts) || !Object.values(contexts).every(isSavedCluster)) {
    throw new ClusterError("BAD_REQUEST", `${path} is damaged: remove it, and log in again`);
  }
  const current = (found as JsonObject)["current"];
  return {
    contexts: contexts as unknown as SavedClusters["contexts"],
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

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Finds the changes that would roll out successfully, and still break a running project. Most come
 * from a forgotten `-f`, `--project` or `--env-file`. Nothing here does I/O.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { type Application, publishedPortsOf } from "../../../hosting/apps/config/mod.ts";
import type { ProjectApp } from "../../../hosting/apps/protocol/mod.ts";
import { objectOf, stringsOf } from "../model/mod.ts";
import { changedSettings, type ProgramSettings, type WantedApp } from "./changed_settings.ts";
import type { Hazard } from "./data_guard.ts";

/**
 * The variables that database images read only on an empty volume. The image's port tells a server
 * from a client that has the same `env_file`.
 */
const SETUP_VARIABLES: Readonly<Record<number, RegExp>> = {
  3306: /^(MYSQL|MARIADB)_(USER|(ROOT_)?PASSWORD|DATABASE)$/,
  5432: /^POSTGRES_(USER|PASSWORD|DB)$/,
  27017: /^MONGO_INITDB_ROOT_(USERNAME|PASSWORD)$/,
};

type Outage = Pick<Hazard, "effect" | "remedy">;

/** Compares the applications of a deploy with their live releases. */
export function findOutages(
  wanted: readonly WantedApp[],
  existing: readonly ProjectApp[],
): Hazard[] {
  return wanted.flatMap((app) => {
    const before = existing.find(({ name }) => name === app.name);
    const outages = before ? [...lostOptions(app, before), ...changedLogins(app, before)] : [];
    return outages.map((outage) => ({ services: app.services, ...outage, canBeAllowed: true }));
  });
}

function lostOptions({ file, server }: WantedApp, { live }: ProjectApp): Outage[] {
  if (live?.application === undefined) return [];
  // The server of a replicated service has standbys of its own.
  const kept = optionsOf(server ? { ...file, standby: true } : file);
  const lost = optionsOf(live.application).difference(kept);
  if (lost.size === 0) return [];
  return [{
    effect: `it would lose ${[...lost].join(", ")}`,
    remedy: "Check for a missing -f or --project",
  }];
}

/** The options from the Compose file's `x-muster` that others rely on, in words for a message. */
function optionsOf(file: JsonObject): Set<string> {
  const sites = Object.values(objectOf(file["programs"]))
    .flatMap((program) => objectOf(program)["http"] ?? []).map(objectOf);
  const domains = sites.flatMap((site) => stringsOf(site["domain"] ?? site["hosts"]));
  return new Set([
    ...sites.length > 0 ? ["its site"] : [],
    ...domains.map((domain) => `the domain ${domain.toLowerCase()}`),
    ...publishedPortsOf(file as Application).map(({ port }) => `the port ${port}`),
    ...file["standby"] ? ["its standby"] : [],
    ...stringsOf(file["uses"]).map((used) => `its use of ${used}`),
  ]);
}

function changedLogins(app: WantedApp, before: ProjectApp): Outage[] {
  const changed = changedSettings(app, before, loginOf);
  if (changed.length === 0) return [];
  return [{
    effect: `${changed.join(", ")} would change, which an existing database ignores`,
    remedy: "Clients and backups could no longer log in: restore the earlier value, or first " +
      "make that change in the database",
  }];
}

/** These images also read each variable from the file that `NAME_FILE` names. */
function loginOf({ variables, secretFiles, ports }: ProgramSettings): Map<string, string> {
  const patterns = ports.flatMap((port) => SETUP_VARIABLES[port] ?? []);
  const login = new Map<string, string>();
  for (const [name, value] of variables) {
    if (!patterns.some((pattern) => pattern.test(name.replace(/_FILE$/, "")))) continue;
    login.set(name, secretFiles.get(value) ?? value);
  }
  // Writing out a default changes nothing.
  const user = login.get("POSTGRES_USER_FILE") || login.get("POSTGRES_USER") || "postgres";
  if (!login.has("POSTGRES_USER_FILE")) login.set("POSTGRES_USER", user);
  if (!login.has("POSTGRES_DB_FILE")) login.set("POSTGRES_DB", login.get("POSTGRES_DB") || user);
  return login;
}

/** Gives database volumes a `backup` field, for a *group*: the services of one application. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { jsonEquals } from "../../../cluster/state/store/mod.ts";
import { objectOf, optionLine, stringsOf } from "../model/mod.ts";
import { type Database, databaseOf, missedBackup, type NoBackup } from "./database_backups.ts";
import type { Draft } from "./drafts.ts";
import { type Group, volumesFor } from "./groups.ts";
import type { Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

/** `backup` and `backupProgram` by volume name. A user's own `backup` is not repeated here. */
export function backupFieldsOf(group: Group, stack: Stack): Map<string, JsonObject> {
  const live = objectOf(fieldOf(stack.liveFiles ?? {}, group.name));
  const backups = new Map<string, JsonObject>();
  for (const draft of group.drafts.filter(({ runs }) => runs === "always")) {
    const database = reachableDatabaseOf(draft, group);
    if (database === undefined) continue;
    if ("reason" in database) {
      noteMissingBackup(draft, database);
      continue;
    }
    const name = volumesFor(draft, group).find(({ path }) => path === database.path)?.name ?? "";
    const liveVolume = fieldOf(objectOf(live["volumes"]), name);
    // A new command would exceed the grant of a deploy token.
    if (isJsonObject(liveVolume) && liveVolume["backup"] === undefined) {
      const { database: kind } = database.backup;
      const cause = "it was deployed without a backup command";
      if (kind !== "redis") noteMissingBackup(draft, missedBackup(cause, kind));
      continue;
    }
    const kept = keptBackupOf(live, objectOf(liveVolume), draft, group, database);
    const program = group.drafts.length > 1 && { backupProgram: draft.service.name };
    backups.set(name, kept ?? { backup: { ...database.backup }, ...program });
  }
  for (const { name, fields } of group.volumes) {
    if (fields.perMember || fields.source) backups.delete(name);
    else if (fields.backup !== undefined) backups.set(name, programOfOwnBackup(name, group));
  }
  return backups;
}

function reachableDatabaseOf(draft: Draft, group: Group): Database | NoBackup | undefined {
  const { service, ports } = draft;
  const database = databaseOf({
    image: service.build ? undefined : service.image,
    config: service.config,
    environment: Object.fromEntries(service.environment),
    command: draft.configuredWords,
    volumes: volumesFor(draft, group).map(({ path }) => path),
  });
  if (database === undefined || "reason" in database) return database;
  if (ports.includes(database.port)) return database;
  // Redis can do with a backup of its files.
  if (database.backup.database === "redis") return undefined;
  return missedBackup("expose does not list its port");
}

/** Keeps an earlier Muster's backup command if it fits, so that the same file is no change. */
function keptBackupOf(
  live: JsonObject,
  liveVolume: JsonObject,
  { service }: Draft,
  { drafts, ownVolumes }: Group,
  { port, path, directory, hasRootLogin }: Database,
): JsonObject | undefined {
  const backup = stringsOf(liveVolume["backup"]);
  const args = ["backup", service.name, String(port), path, directory];
  const programs = drafts.map(({ service }) => service.name).sort();
  const fits = hasRootLogin && jsonEquals(backup.slice(3), args) &&
    jsonEquals(Object.keys(objectOf(live["programs"])).sort(), programs);
  return fits ? { backup, ...ownVolumes && { backupProgram: service.name } } : undefined;
}

/** The field that runs a `backup` from `x-muster` in the program of the service that has it. */
function programOfOwnBackup(volume: string, { drafts, ownVolumes }: Group): JsonObject {
  for (const draft of drafts) {
    const uses = ownVolumes?.get(draft) ?? draft.volumes;
    const { backup } = uses.find(({ name }) => name === volume)?.fields ?? {};
    if (backup === undefined) continue;
    const needsProgram = isJsonObject(backup) ? drafts.length > 1 : ownVolumes !== undefined;
    return needsProgram && typeof backup !== "boolean" ? { backupProgram: draft.service.name } : {};
  }
  return {};
}

function noteMissingBackup({ service, volumes }: Draft, { reason, database }: NoBackup): void {
  if (volumes.some(({ fields }) => fields.backup !== undefined)) return;
  const key = volumes.length === 1 ? volumes[0]?.source : "VOLUME";
  const backup = database ? `{database: ${database}}` : "COMMAND";
  const line = optionLine(service.name, `volumes: {${key}: {backup: ${backup}}}`);
  service.report("note", "volumes", `${reason}: add ${line}`);
}

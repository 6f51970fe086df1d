/**
 * Writes and validates the `services.json` of one *group*: the Compose services that share volumes,
 * and so become the programs of one application. A `Draft` has the facts about one service.
 */
import { type JsonObject, messageOf } from "../../../base/core/mod.ts";
import { foreignSyntaxFaults, readApplication } from "../../../hosting/apps/config/mod.ts";
import { optionLine } from "../model/mod.ts";
import type { ChosenGroup } from "./choices.ts";
import type { ConvertedApplication } from "./conversion.ts";
import { backupCommandFor, type DatabaseBackup, missedBackup } from "./database_backups.ts";
import type { Draft } from "./drafts.ts";
import { type Group, isPinned, nestedIn, volumesFor } from "./groups.ts";
import { nestedVolumesEnv } from "./nested_volumes.ts";
import { type Program, programOf } from "./programs.ts";
import { type Secrets, SecretValues } from "./secret_values.ts";
import { dependsOn, ownWordsOf, type Service, type Stack } from "./stack.ts";
import { sortedEntries, withoutEmpty } from "./values.ts";

/** The variables from which a backup command logs in. */
const LOGIN_VARIABLE = /^(POSTGRES_(USER|PASSWORD)|(MYSQL|MARIADB)_ROOT_PASSWORD)(_FILE)?$/;

/** Converts one of `groups`, and refuses it if a node would. */
export function applicationOf(
  group: ChosenGroup,
  groups: readonly Group[],
  stack: Stack,
): Omit<ConvertedApplication, "needs"> {
  const { name, main, drafts } = group;
  const userSecrets = sortedSet(drafts.flatMap(userSecretsOf));
  const secrets: Secrets = new Map(userSecrets.map((name) => [name, undefined]));
  const programs = drafts.map((draft) =>
    programOf(draft, group, new SecretValues(draft.service, secrets, stack.canStoreSecrets))
  );
  const shared = withSharedVariables(programs);
  const file = withoutEmpty({
    name,
    project: stack.project.name,
    image: main.image.field,
    users: group.hasImageUsers ? "image" : undefined,
    names: namesOf(group, groups),
    uses: sortedSet(drafts.flatMap(({ service }) => service.options.uses ?? [])),
    volumes: volumesOf(group),
    ephemeral: sortedSet(drafts.flatMap(({ ephemeral }) => ephemeral)),
    ...applicationOptionsOf(group),
    ...shared,
    env: { ...shared.env, ...nestedVolumesEnv(nestedIn(group)) },
  });
  for (const fault of faultsOf(file)) main.service.report("refused", "services.json", fault);
  const stored = [...secrets].filter((entry): entry is [string, string] => entry[1] !== undefined);
  return {
    name,
    file,
    services: programs.map(({ name }) => name),
    secrets: Object.fromEntries(stored),
    userSecrets,
    hasStoredChoices: group.hasStoredChoices,
    buildVariables: buildVariablesOf(group),
  };
}

/** The builds of one application take their secret arguments from one set of variables. */
function buildVariablesOf({ name: app, drafts }: Group): Record<string, string> {
  const variables: Record<string, string> = {};
  for (const { image, service } of drafts) {
    for (const [name, value] of Object.entries(image.buildVariables)) {
      if (!Object.hasOwn(variables, name)) variables[name] = value;
      if (variables[name] === value) continue;
      service.report("refused", "build.args", `the builds of ${app} must agree on ${name}`);
    }
  }
  return variables;
}

function faultsOf(file: JsonObject): string[] {
  try {
    return foreignSyntaxFaults(readApplication(file));
  } catch (error) {
    return [messageOf(error)];
  }
}

function userSecretsOf({ service, mounts }: Draft): string[] {
  const mounted = mounts.flatMap((mount) => mount.type === "external" ? mount.secret : []);
  return [...service.options.secrets ?? [], ...mounted];
}

/** Moves the variables that all programs share to the top level, where commands get them too. */
function withSharedVariables(
  programs: readonly Program[],
): Pick<Program, "env" | "secrets"> & { programs: JsonObject } {
  const isSharedValue = ([name, value]: [string, unknown]) =>
    programs.every(({ env }) => env[name] === value);
  const isSharedSecret = (name: string) => programs.every(({ secrets }) => secrets.includes(name));
  const entries = programs.map(({ name, env, secrets, fields }) => {
    const own = withoutEmpty({
      env: Object.fromEntries(sortedEntries(env).filter((entry) => !isSharedValue(entry))),
      secrets: sortedSet(secrets.filter((name) => !isSharedSecret(name))),
    });
    return [name, { ...fields, ...own }];
  });
  return {
    env: Object.fromEntries(sortedEntries(programs[0]?.env).filter(isSharedValue)),
    secrets: sortedSet(programs.flatMap(({ secrets }) => secrets).filter(isSharedSecret)),
    programs: Object.fromEntries(entries),
  };
}

function applicationOptionsOf(group: Group): JsonObject {
  const chosen: JsonObject = {};
  for (const { service: { options, report } } of group.drafts) {
    for (const [name, given] of Object.entries(options.applicationFields)) {
      if (name === "standby" && !isPinned(group)) {
        report("ignored", "x-muster.standby", "without a volume, it is rescheduled anyway");
        continue;
      }
      // `standby: {}` asks for the defaults.
      const value = JSON.stringify(given) === "{}" ? true : given;
      chosen[name] ??= value;
      if (JSON.stringify(chosen[name]) === JSON.stringify(value)) continue;
      report("refused", `x-muster.${name}`, `the services of ${group.name} must agree on it`);
    }
  }
  return chosen;
}

function namesOf(group: Group, groups: readonly Group[]): JsonObject {
  const targets = new Map(
    groups.flatMap(({ name, drafts }) =>
      drafts.filter(({ runs }) => runs === "always")
        .map(({ service, ports }) => [service, { program: `${name}/${service.name}`, ports }])
    ),
  );
  const names = group.drafts.flatMap((draft) =>
    [...draft.hosts].filter(([, other]) => targets.has(other) && needsName(draft, other))
      .map(([host, other]) => [host, targets.get(other)])
  );
  return Object.fromEntries(sortedEntries(Object.fromEntries(names)));
}

/**
 * Whether a service must resolve another's host name. Changing an application's `names` restarts
 * it, so a data store (a database, cache or broker) gets only the names that it uses.
 */
function needsName({ service, mentioned, isDataStore }: Draft, other: Service): boolean {
  if (other === service || mentioned.has(other) || dependsOn(service, other)) return true;
  return service.options.names?.includes(other.name) ?? !isDataStore;
}

function volumesOf(group: Group): JsonObject {
  const backups = new Map<string | undefined, JsonObject>();
  for (const draft of group.drafts.filter(({ runs }) => runs === "always")) {
    const backup = backupOf(draft, group);
    if (backup === undefined) continue;
    if ("reason" in backup) noteMissingBackup(draft, backup.reason);
    else {
      const volume = volumesFor(draft, group).find(({ path }) => path === backup.path);
      const program = group.ownVolumes && { backupProgram: draft.service.name };
      backups.set(volume?.name, { backup: backup.command, ...program });
    }
  }
  return Object.fromEntries(group.volumes.map(({ name, path, fields }) => {
    const isBackedUp = !fields.perMember && !fields.source;
    const backup = isBackedUp ? ownBackupOf(name, group) ?? backups.get(name) : undefined;
    return [name, { path, ...backup, ...fields }];
  }));
}

/** If `x-muster` sets a volume's `backup`, the fields that run it in that service's program. */
function ownBackupOf(volume: string, { drafts, ownVolumes }: Group): JsonObject | undefined {
  for (const draft of drafts) {
    const { backup } = ownVolumes?.get(draft)?.find(({ name }) => name === volume)?.fields ?? {};
    if (backup === undefined) continue;
    return typeof backup === "boolean" ? {} : { backupProgram: draft.service.name };
  }
  return undefined;
}

function backupOf(draft: Draft, group: Group): DatabaseBackup | undefined {
  const { service, ports } = draft;
  const backup = backupCommandFor({
    host: service.name,
    image: service.build ? undefined : service.image,
    config: service.config,
    environment: Object.fromEntries(service.environment),
    command: ownWordsOf(service),
    volumes: volumesFor(draft, group).map(({ path }) => path),
  });
  if (backup === undefined || "reason" in backup) return backup;
  if (!ports.includes(backup.port)) return missedBackup("expose does not list its port");
  // Without `ownVolumes`, the command gets only the variables that all programs have in common.
  if (group.ownVolumes) return backup;
  const login = [...service.environment].filter(([name]) => LOGIN_VARIABLE.test(name));
  const other = group.drafts.map(({ service }) => service)
    .find(({ environment }) => login.some(([name, value]) => environment.get(name) !== value));
  return other
    ? missedBackup(`${other.name} shares its volume but not its login variables`)
    : backup;
}

function noteMissingBackup({ service, volumes }: Draft, reason: string): void {
  if (volumes.some(({ fields }) => fields.backup !== undefined)) return;
  const key = volumes.length === 1 ? volumes[0]?.source : "VOLUME";
  const line = optionLine(service.name, `volumes: {${key}: {backup: COMMAND}}`);
  service.report("note", "volumes", `${reason}: add ${line}`);
}

function sortedSet(items: readonly string[]): string[] {
  return [...new Set(items)].sort();
}

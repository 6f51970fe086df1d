/**
 * Writes and validates the `services.json` of one *group*: the Compose services that share volumes,
 * and so become the programs of one application. A `Draft` has the facts about one service.
 */
import { type JsonObject, messageOf } from "../../../base/core/mod.ts";
import {
  foreignSyntaxFaults,
  readApplication,
  withDefaults,
} from "../../../hosting/apps/config/mod.ts";
import { objectOf } from "../model/mod.ts";
import { noteSaving } from "./append_only.ts";
import type { ChosenGroup } from "./choices.ts";
import type { ConvertedApplication } from "./conversion.ts";
import type { Draft } from "./drafts.ts";
import { type Group, isPinned, nestedIn } from "./groups.ts";
import { nestedVolumesEnv } from "./nested_volumes.ts";
import { namesOf, networkOf } from "./networks.ts";
import { type Program, programOf } from "./programs.ts";
import { type Secrets, SecretValues } from "./secret_values.ts";
import type { Stack } from "./stack.ts";
import { fieldOf, sortedEntries, withoutEmpty } from "./values.ts";
import { backupFieldsOf } from "./volume_backups.ts";

/** Converts one of `groups`, and refuses it if a node would. */
export function applicationOf(
  group: ChosenGroup,
  groups: readonly Group[],
  stack: Stack,
): Omit<ConvertedApplication, "needs"> {
  const { name, main, drafts } = group;
  const userSecrets = sortedSet(drafts.flatMap(userSecretsOf));
  const secrets: Secrets = new Map(userSecrets.map((name) => [name, undefined]));
  const names = namesOf(group, groups, stack);
  const programs = drafts.map((draft) => {
    const values = new SecretValues(draft.service, secrets, stack.canStoreSecrets);
    const program = programOf(draft, group, values);
    const network = networkOf(draft, group, Object.keys(names), stack);
    return { ...program, fields: { ...program.fields, ...network && { network } } };
  });
  for (const draft of drafts) noteSaving(draft, group, stack);
  const shared = withSharedVariables(programs);
  const file = withoutEmpty({
    name,
    project: stack.project.name,
    image: main.image.field,
    users: group.hasImageUsers ? "image" : undefined,
    names,
    uses: sortedSet(drafts.flatMap(({ service }) => service.options.uses ?? [])),
    volumes: volumesOf(group, stack),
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
    return foreignSyntaxFaults(withDefaults(readApplication(file)));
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

function volumesOf(group: ChosenGroup, stack: Stack): JsonObject {
  const backups = backupFieldsOf(group, stack);
  const liveVolumes = objectOf(fieldOf(stack.liveFiles ?? {}, group.name)?.["volumes"]);
  return Object.fromEntries(group.volumes.map(({ name, path, fields, owner: localOwner }) => {
    // Otherwise a deploy from another checkout would be a change.
    const live = fieldOf(liveVolumes, name);
    const owner = live === undefined ? localOwner : objectOf(live)["owner"];
    const hasOwner = group.hasImageUsers && owner !== undefined && !fields.source;
    return [name, { path, ...hasOwner && { owner }, ...backups.get(name), ...fields }];
  }));
}

function sortedSet(items: readonly string[]): string[] {
  return [...new Set(items)].sort();
}

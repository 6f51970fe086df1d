/**
 * Decides whether a group of services gets its images' real users, and their `HEALTHCHECK`s. Both
 * are the defaults for a new application. Any other keeps what it has, unless `x-muster` says.
 */
import {
  isAnyChosen,
  type ProjectHost,
  type StoredChoices,
  userPoolAdvice,
} from "../../../hosting/apps/protocol/mod.ts";
import { objectOf } from "../model/mod.ts";
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";
import type { Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

const ONE_USER = "it will run as one user who owns every file, so cron daemons, sshd and some " +
  "entrypoints fail, and later deploys keep that. The reason is that";

/** A group with its choices. */
export interface ChosenGroup extends Group {
  /** Whether its application has `"users": "image"`. */
  readonly hasImageUsers: boolean;
  /** The services for which the image's `HEALTHCHECK` counts. */
  readonly imageChecks: ReadonlySet<Draft>;
  /** See `ConvertedApplication.hasStoredChoices`. */
  readonly hasStoredChoices: boolean;
}

/** Makes a group's choices. */
export function withChoices(group: Group, stack: Stack): ChosenGroup {
  const stored = fieldOf(stack.choices ?? {}, group.name);
  const written = group.drafts.map(({ service }) => service.options.applicationFields.users)
    .find((users) => users !== undefined);
  const hasImageUsers = written === undefined
    ? stored?.hasImageUsers ?? canHaveImageUsers(group, stack)
    : written === "image";
  const imageChecks = group.drafts.filter(({ service }) =>
    service.options.imageHealthcheck ??
      (stored ? hadImageCheck(service.name, stored) : stack.hosts !== undefined)
  );
  const hasStoredChoices = stored !== undefined && isAnyChosen(stored);
  return { ...group, hasImageUsers, imageChecks: new Set(imageChecks), hasStoredChoices };
}

/** A service that has been added or renamed follows the others, or else the volumes' kind. */
function hadImageCheck(service: string, { imageChecks, hasImageUsers }: StoredChoices): boolean {
  const others = Object.values(imageChecks);
  return fieldOf(imageChecks, service) ??
    (others.length > 0 ? others.includes(true) : hasImageUsers);
}

/** The default for a new application. If any of its hosts lacks the pool, it notes that. */
function canHaveImageUsers({ drafts, volumes }: Group, { hosts }: Stack): boolean {
  // The files on a network file system have the owners that other machines expect.
  if (volumes.some(({ fields }) => fields.source)) return false;
  const mayRunOn = (tags: ProjectHost["tags"]) =>
    drafts.some(({ service }) =>
      Object.entries(objectOf(service.options.programFields.on)).every(([key, value]) =>
        tags[key] === value
      )
    );
  const lacking = hosts?.filter(({ hasUserPool, tags }) => !hasUserPool && mayRunOn(tags));
  if (lacking?.length === 0) return true;
  const advice = lacking
    ? userPoolAdvice(lacking.map(({ name }) => name))
    : "the image's users and HEALTHCHECK need version 0.8.0 on every member";
  for (const { service } of drafts) service.report("note", "user", `${ONE_USER} ${advice}`);
  return false;
}

/**
 * Decides whether a *group* (the Compose services, or `Draft`s, that become one application) gets
 * its images' real users, and their `HEALTHCHECK`s. Both are the defaults for a new application. An
 * existing one keeps its `stored` choices, unless `x-muster` overrides them.
 */
import {
  type ProjectHost,
  type StoredChoices,
  userPoolAdvice,
} from "../../../hosting/apps/protocol/mod.ts";
import { objectOf, optionLine } from "../model/mod.ts";
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";
import type { Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

const ONE_USER = "it will run as one user who owns every file, so cron daemons, sshd and some " +
  "entrypoints fail, and later deploys keep that. The reason is that";
const NO_CHOICES: StoredChoices = { hasImageUsers: false, imageChecks: {} };

/** A group with its choices. */
export interface ChosenGroup extends Group {
  /** Whether its application has `"users": "image"`. */
  readonly hasImageUsers: boolean;
  /** The services for which the image's `HEALTHCHECK` counts. */
  readonly imageChecks: ReadonlySet<Draft>;
  /** The services that are process 1 although they have one user. */
  readonly processOnes: ReadonlySet<Draft>;
}

/** Makes a group's choices. */
export function withChoices(group: Group, stack: Stack): ChosenGroup {
  const stored = stack.choices ? fieldOf(stack.choices, group.name) : NO_CHOICES;
  const written = group.drafts.map(({ service }) => service.options.applicationFields.users)
    .find((users) => users !== undefined);
  const hasImageUsers = written === undefined
    ? stored?.hasImageUsers ?? canHaveImageUsers(group, stack)
    : written === "image";
  const imageChecks = group.drafts.filter(({ service: { name, options } }) =>
    options.imageHealthcheck ?? fieldOf(stored?.imageChecks ?? {}, name) ??
      earlierChoicesOf(name, stack)?.imageChecks[name] ?? isNewServiceChecked(stored)
  );
  noteChangedUsers(group, hasImageUsers, stored, stack);
  if (written === undefined && stored?.hasImageUsers === false) noteLeftVolumes(group, stack);
  const processOnes = new Set(
    group.drafts.filter((draft) => !hasImageUsers && isProcessOne(draft, group, stored, stack)),
  );
  return { ...group, hasImageUsers, imageChecks: new Set(imageChecks), processOnes };
}

/** As in Docker, a service is process 1 unless it has `init`. One that runs keeps what it has. */
function isProcessOne(
  { service }: Draft,
  group: Group,
  stored: StoredChoices | undefined,
  { liveFiles = {}, undeployed = [] }: Stack,
): boolean {
  if (service.hasInit) return false;
  const file = fieldOf(liveFiles, group.name);
  if (file === undefined) return stored === undefined || undeployed.includes(group.name);
  const live = fieldOf(objectOf(file["programs"]), service.name);
  return live === undefined || objectOf(live)["processOne"] === true;
}

/** An application has one `users`, so a service that comes from another may get the other kind. */
function noteChangedUsers(
  { name, drafts }: Group,
  hasImageUsers: boolean,
  stored: StoredChoices | undefined,
  stack: Stack,
): void {
  for (const { service } of drafts) {
    if (Object.hasOwn(stored?.imageChecks ?? {}, service.name)) continue;
    if (earlierChoicesOf(service.name, stack)?.hasImageUsers !== !hasImageUsers) continue;
    const [before, now] = hasImageUsers ? ["one", "image"] : ["image", "one"];
    const text = `it joins ${name}, so it changes from users: ${before} to users: ${now}`;
    service.report("fact", "user", text);
  }
}

/** Says that an application without a live release is not new, since its volumes have one user. */
function noteLeftVolumes({ name, drafts, volumes }: Group, { undeployed }: Stack): void {
  if (!undeployed?.includes(name) || volumes.some(({ fields }) => fields.source)) return;
  for (const { service } of drafts) {
    const advice = `To change it, add ${optionLine(service.name, "users: image")}`;
    service.report("note", "user", `${ONE_USER} its volumes are from an earlier deploy. ${advice}`);
  }
}

/** The choices of the application in which a service has been running, which it may now leave. */
function earlierChoicesOf(service: string, { choices = {} }: Stack): StoredChoices | undefined {
  return Object.values(choices).find(({ imageChecks }) => Object.hasOwn(imageChecks, service));
}

/**
 * Whether a new service gets its image's `HEALTHCHECK` by default. In an existing application, it
 * does if any other service does. If no other is recorded, it does only with the image's users.
 */
function isNewServiceChecked(stored: StoredChoices | undefined): boolean {
  if (stored === undefined) return true;
  const others = Object.values(stored.imageChecks);
  return others.length > 0 ? others.includes(true) : stored.hasImageUsers;
}

/** The default for a new application. It notes why the services get only one user. */
function canHaveImageUsers({ drafts, volumes }: Group, stack: Stack): boolean {
  // The files on a network file system have the owners that other machines expect.
  if (volumes.some(({ fields }) => fields.source)) return false;
  const obstacle = obstacleToImageUsers(drafts, stack);
  if (obstacle === undefined) return true;
  for (const { service } of drafts) service.report("note", "user", `${ONE_USER} ${obstacle}`);
  return false;
}

function obstacleToImageUsers(drafts: readonly Draft[], stack: Stack): string | undefined {
  const { hosts = [] } = stack;
  const earlier = drafts.map(({ service }) => service.name)
    .find((name) => earlierChoicesOf(name, stack)?.hasImageUsers === false);
  if (earlier !== undefined) {
    return `${earlier} has been running so. To change it, add ${
      optionLine(earlier, "users: image")
    }`;
  }
  const mayRunOn = (tags: ProjectHost["tags"]) =>
    drafts.some(({ service }) =>
      Object.entries(objectOf(service.options.programFields.on)).every(([key, value]) =>
        tags[key] === value
      )
    );
  const lacking = hosts.filter(({ hasUserPool, tags }) => !hasUserPool && mayRunOn(tags));
  return lacking.length === 0 ? undefined : userPoolAdvice(lacking.map(({ name }) => name));
}

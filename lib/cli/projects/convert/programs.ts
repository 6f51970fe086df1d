/**
 * Converts one Compose service to a program of `services.json`. With `hasImageUsers`, it has its
 * image's separate (*real*) users. Otherwise it runs as *one user*, who owns every file.
 */
import { isWithin, type JsonObject, STOP_SIGNALS } from "../../../base/core/mod.ts";
import { isSet, optionLine } from "../model/mod.ts";
import { appendOnlyIn } from "./append_only.ts";
import type { ChosenGroup } from "./choices.ts";
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";
import { LONGEST_MS } from "./limits.ts";
import type { Mount } from "./mounted_files.ts";
import type { SecretValues } from "./secret_values.ts";
import { dependsOn, type Service } from "./stack.ts";
import { memoryLimitOf, portFields, supervisedFields } from "./supervision.ts";
import { withoutEmpty } from "./values.ts";

/** A program. `env` and `secrets` are separate, since they may move to the application's level. */
export interface Program {
  /** Its service's name. */
  readonly name: string;
  readonly env: Readonly<Record<string, string>>;
  readonly secrets: readonly string[];
  /** Its other fields. */
  readonly fields: JsonObject;
}

/** Converts a service, and stores its secrets through `values`. */
export function programOf(draft: Draft, group: ChosenGroup, values: SecretValues): Program {
  const { service, runs } = draft;
  const env = values.hideEnvironment();
  const command = commandFields(draft, group, values);
  const mounts = draft.mounts.map((mount) => [mount.target, mountSource(mount, values, group)]);
  const after = group.drafts
    .filter((other) => runs !== "cron" && other.runs === runs && dependsOn(service, other.service));
  const fields = withoutEmpty({
    image: ownImageOf(draft, group),
    volumes: group.ownVolumes?.get(draft)
      ?.map(({ name, path, isReadOnly }) => `${name}:${path}${isReadOnly ? ":ro" : ""}`),
    cwd: service.workingDir || undefined,
    ...group.hasImageUsers ? realUserFields(service) : oneUserFields(draft),
    ...group.hasImageUsers && { directories: service.tmpfsAccess },
    ...group.processOnes.has(draft) && { processOne: true },
    hostname: hostnameOf(service, group),
    umask: service.umask,
    setPort: false,
    mounts: Object.fromEntries(mounts),
    after: after.map((other) => other.service.name),
    ...portFields(draft),
    ...runs === "always" ? supervisedFields(draft, group, values) : jobFields(draft),
    stopSignal: stopSignalOf(service),
    stopTimeoutMs: Math.min(service.stopGraceMs, LONGEST_MS) || undefined,
    ...service.options.programFields,
    substitute: values.substituted,
  });
  return { name: service.name, env, secrets: values.variables, fields: { ...command, ...fields } };
}

/** A program's `image`. Services that spell one image differently get the same spelling. */
function ownImageOf({ image: { identity } }: Draft, { main, drafts }: Group): unknown {
  const first = drafts.find(({ image }) => image.identity === identity);
  return first === main ? undefined : first?.image.field;
}

function commandFields(draft: Draft, group: Group, values: SecretValues): JsonObject {
  const { service } = draft;
  const { fromVariables, config } = service;
  const appendOnly = appendOnlyIn(draft, group);
  // Like an empty array, `[""]` removes the image's entrypoint.
  const own = service.entrypoint?.join("") === "" ? [] : service.entrypoint;
  const hidden = own && values.hideWords("entrypoint", own, fromVariables.entrypoint);
  const before = own ?? config?.entrypoint;
  const words = appendOnly?.command ?? service.command;
  const command = values.hideWords("command", words, fromVariables.command, before);
  const entrypoint = appendOnly ? [...appendOnly.wrapper, ...hidden ?? before ?? []] : hidden;
  return { ...entrypoint && { entrypoint }, ...command.length > 0 && { command } };
}

/** As in Docker, a config from a file has that file's mode, whatever the service asks for. */
function mountSource(mount: Mount, values: SecretValues, { hasImageUsers }: ChosenGroup): unknown {
  if (mount.type === "upload") return mount.local.relative;
  const secret = mount.type === "external"
    ? mount.secret
    : values.hideFile(mount.target, mount.content);
  return { secret, ...hasImageUsers && mount.access };
}

function jobFields(draft: Draft): JsonObject {
  const { healthcheck, restart, replicas, report } = draft.service;
  if (healthcheck.test.length > 0) report("ignored", "healthcheck", "it runs to completion");
  for (const setting of ["ports", "expose"] as const) {
    if (draft.service[setting].length === 0) continue;
    report("fact", setting, "it runs to completion, so nothing can connect to it");
  }
  if (restart.startsWith("on-failure")) {
    report("fact", "restart", "a run that fails is not repeated");
  }
  if (replicas > 1) report("fact", "deploy.replicas", "only one instance runs to completion");
  return { ...draft.runs === "once" && { once: true }, maxMemory: memoryLimitOf(draft) };
}

/** With one user, the host name stays the application's name, since data may be named after it. */
function hostnameOf({ hostname, report }: Service, group: ChosenGroup): string | undefined {
  if (hostname === "") return undefined;
  if (group.hasImageUsers && /^\w[\w.-]{0,63}$/.test(hostname)) return hostname;
  report("fact", "hostname", "the name resolves, but the process's host name is its application's");
  return undefined;
}

function realUserFields({ user, groupAdd, hasInit }: Service): JsonObject {
  return { user: user || undefined, userGroups: groupAdd, ...hasInit && { processOne: false } };
}

function oneUserFields(draft: Draft): JsonObject {
  const { groupAdd, configs, secrets, report } = draft.service;
  if (groupAdd.length > 0) report("ignored", "group_add", "its one user owns every file");
  if ([...configs, ...secrets].some(({ access }) => isSet(access))) {
    report("fact", "mode", "its one user can only read each secret and inline config");
  }
  return { user: oneUserOf(draft) };
}

/**
 * Drops `user: root`, unless the service mounts something in `/root`. With one user, a switch of
 * user only pretends to work, so an entrypoint that reruns itself with `gosu` would loop as root.
 */
function oneUserOf({ service, volumes, mounts }: Draft): string | undefined {
  const { name, user, options, report } = service;
  if (user === "" || options.programFields.user !== undefined) return undefined;
  if (!/^(root|0)(:|$)/.test(user)) return user;
  // As the image's user, it would write to another home directory, which every restart discards.
  const paths = [...volumes.map(({ path }) => path), ...mounts.map(({ target }) => target)];
  if (paths.some((path) => isWithin(path, "/root"))) {
    const remedy = "if its entrypoint loops in gosu, remove user and mount that elsewhere";
    report("note", "user", `it stays root, because it has a volume or mount in /root: ${remedy}`);
    return user;
  }
  const advice = `if it insists on root, add ${optionLine(name, "user: 0")}`;
  report("note", "user", `it runs as an ordinary user, who owns every file: ${advice}`);
  return undefined;
}

function stopSignalOf({ stopSignal, report }: Service): string | undefined {
  if (stopSignal === "") return undefined;
  const signal = stopSignal.toUpperCase().replace(/^(SIG)?/, "SIG");
  if (STOP_SIGNALS.some((known) => known === signal)) return signal;
  const known = STOP_SIGNALS.join(", ");
  report("fact", "stop_signal", `the image's is used, since it is not one of ${known}`);
  return undefined;
}

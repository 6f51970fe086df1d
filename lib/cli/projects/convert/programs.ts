/** Converts one service to a program. */
import { isWithin, type JsonObject } from "../../../base/core/mod.ts";
import { PROGRAM_FIELDS } from "../../../hosting/workers/configuration/mod.ts";
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";
import { LONGEST_MS } from "./limits.ts";
import type { Mount } from "./mounted_files.ts";
import { optionLine } from "./report.ts";
import type { SecretValues } from "./secret_values.ts";
import { PROGRAM_OPTIONS } from "./service_options.ts";
import { conditionOf, healthTestOf, replicasOf, type Service } from "./services.ts";
import { memoryLimitOf, portFields, supervisedFields } from "./supervision.ts";
import { durationMs, isSet, stringOf, stringsOf, valueAt, withoutEmpty } from "./values.ts";

/** A program, with the fields apart that may move to the top level of its application. */
export interface Program {
  /** Its service's name. */
  readonly name: string;
  /** Its `env`. */
  readonly env: Readonly<Record<string, string>>;
  /** Its `secrets`. */
  readonly secrets: readonly string[];
  /** Its other fields. */
  readonly fields: JsonObject;
}

/** Converts a service, and stores its secrets through `values`. */
export function programOf(draft: Draft, group: Group, values: SecretValues): Program {
  const { service, service: { name, settings, options }, runs } = draft;
  const env = values.hideEnvironment();
  const command = commandFields(service, values);
  const mounts = draft.mounts.map((mount) => [mount.target, mountSource(mount, values)]);
  const after = group.drafts
    .filter((other) =>
      runs !== "cron" && other.runs === runs && conditionOf(service, other.service)
    );
  const chosen = Object.entries(options).filter(([option]) => PROGRAM_OPTIONS.includes(option));
  const fields = withoutEmpty({
    cwd: settings["working_dir"] || undefined,
    user: userOf(draft),
    setPort: false,
    mounts: Object.fromEntries(mounts),
    after: after.map((other) => other.service.name),
    ...portFields(draft),
    ...runs === "always" ? supervisedFields(draft, group, values) : jobFields(draft),
    stopSignal: stopSignalOf(service),
    stopTimeoutMs: Math.min(durationMs(settings["stop_grace_period"]), LONGEST_MS) || undefined,
    ...Object.fromEntries(chosen),
    substitute: values.substituted,
  });
  return { name, env, secrets: values.variables, fields: { ...command, ...fields } };
}

function commandFields(
  { settings, fromVariables, config }: Service,
  values: SecretValues,
): JsonObject {
  const given = stringsOf(settings["entrypoint"]);
  const own = given.join("") === "" ? [] : given;
  const isReplaced = Array.isArray(settings["entrypoint"]);
  const before = isReplaced ? own : config?.entrypoint;
  const entrypoint = values.hideWords("entrypoint", own, fromVariables.entrypoint);
  const words = stringsOf(settings["command"]);
  const command = values.hideWords("command", words, fromVariables.command, before);
  return { ...isReplaced && { entrypoint }, ...command.length > 0 && { command } };
}

function mountSource(mount: Mount, values: SecretValues): unknown {
  if (mount.type === "upload") return mount.local.relative;
  if (mount.type === "external") return { secret: mount.secret };
  return { secret: values.hideFile(mount.target, mount.content) };
}

function jobFields(draft: Draft): JsonObject {
  const { service, service: { settings, report } } = draft;
  if (healthTestOf(service).length > 0) report("ignored", "healthcheck", "it runs to completion");
  for (const setting of ["ports", "expose"].filter((key) => isSet(settings[key]))) {
    report("note", setting, "it runs to completion, so nothing can connect to it");
  }
  const policy = valueAt(settings, "deploy.restart_policy.condition") ?? settings["restart"];
  if (stringOf(policy).startsWith("on-failure")) {
    report("note", "restart", "a run that fails is not repeated");
  }
  if (replicasOf(settings) > 1) {
    report("note", "deploy.replicas", "only one copy runs to completion");
  }
  return { ...draft.runs === "once" && { once: true }, maxMemory: memoryLimitOf(draft) };
}

/** Root is dropped, because an entrypoint that leaves it through `gosu` would loop for ever. */
function userOf({ service, volumes, mounts }: Draft): string | undefined {
  const { name, settings, options, report } = service;
  const user = stringOf(settings["user"]).replace(/:$/, "");
  if (user === "" || options["user"] !== undefined) return undefined;
  if (!/^(root|0)(:|$)/.test(user)) return user;
  // The image's user has another home directory, where every restart would discard the data.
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

function stopSignalOf({ settings, report }: Service): string | undefined {
  if (!settings["stop_signal"]) return undefined;
  const signal = stringOf(settings["stop_signal"]).toUpperCase().replace(/^(SIG)?/, "SIG");
  const known = stringsOf(PROGRAM_FIELDS.stopSignal.schema["enum"]);
  if (known.includes(signal)) return signal;
  report("note", "stop_signal", `the image's is used, since it is not one of ${known.join(", ")}`);
  return undefined;
}

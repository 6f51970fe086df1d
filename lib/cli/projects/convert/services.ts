/** Reads the project's services with their options, and decides which of them are deployed. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import type { ImageConfig } from "../../../hosting/apps/protocol/mod.ts";
import type { ComposeProject, VariableUse } from "../read/mod.ts";
import type { ConvertOptions, Finding } from "./conversion.ts";
import { optionLine, type Report, reporter } from "./report.ts";
import { readOptions, type ServiceOptions } from "./service_options.ts";
import { entriesOf, fieldOf, objectOf, stringOf, stringsOf, valueAt } from "./values.ts";

/** A service of the Compose file. */
export interface Service {
  /** Its name, which is also its program's. */
  readonly name: string;
  /** Its entry in Docker's output. */
  readonly settings: JsonObject;
  /** Its entry in `x-muster`. */
  readonly options: ServiceOptions;
  /** It is `left-out` by `x-muster`, and `disabled` by a profile or by having no replicas. */
  readonly state: "deployed" | "left-out" | "disabled";
  /** Its variables, without those that the user sets as secrets. */
  readonly environment: ReadonlyMap<string, string>;
  /** The values that must become secrets. */
  readonly fromVariables: Partial<VariableUse>;
  /** Its image's settings, if they are known. */
  readonly config: ImageConfig | undefined;
  /** Records a finding about it. */
  readonly report: Report;
}

/** What every stage may read. */
export interface Stack extends ConvertOptions {
  /** What Docker's parser has read. */
  readonly project: ComposeProject;
  /** The services to deploy, sorted by name. */
  readonly services: readonly Service[];
  /** The other services. */
  readonly absent: readonly Service[];
  /** Records a finding about the project. */
  readonly report: Report;
}

/** Reads the services. Every later finding is added to `findings`. */
export function readStack(
  project: ComposeProject,
  options: ConvertOptions,
  findings: Finding[],
): Stack {
  const enabled = Object.keys(objectOf(project.model["services"]));
  const names = [...new Set([...enabled, ...project.disabledServices])].sort();
  const all = names.map((name) => readService(name, project, options, reporter(findings, name)));
  const services = all.filter(({ state }) => state === "deployed");
  const absent = all.filter(({ state }) => state !== "deployed");
  const report = reporter(findings, "");
  checkExtension(project.model, names, report);
  if (services.length === 0) report("refused", "services", "there is no service to deploy");
  return { ...options, project, services, absent, report };
}

function readService(
  name: string,
  project: ComposeProject,
  { images }: ConvertOptions,
  report: Report,
): Service {
  const entry = fieldOf(objectOf(project.model["services"]), name);
  const settings = objectOf(entry);
  const given = fieldOf(objectOf(project.model["x-muster"]), name);
  // A variable and YAML's `!override` both give a string.
  const isLeftOut = stringOf(given) === "false";
  const options = isLeftOut ? {} : readOptions(given, report);
  if (project.misplacedOptions.includes(name) || "x-muster" in settings) {
    report("refused", "x-muster", `move it to the top level, as ${optionLine(name, "…")}`);
  }
  const hasNoReplicas = (options["replicas"] ?? replicasOf(settings)) === 0;
  if (hasNoReplicas) report("note", "deploy.replicas", "it has none, so it is not deployed");
  const state = entry === undefined || hasNoReplicas ? "disabled" : "deployed";
  const variables = entriesOf(settings["environment"])
    .filter(([key, value]) => value !== null && !options.secrets?.includes(key));
  return {
    name,
    settings,
    options,
    state: isLeftOut ? "left-out" : state,
    environment: new Map(variables.map(([key, value]) => [key, stringOf(value)])),
    fromVariables: fieldOf(project.fromVariables, name) ?? {},
    config: fieldOf(images, name),
    report,
  };
}

function checkExtension(model: JsonObject, names: readonly string[], report: Report): void {
  if (!isJsonObject(model["x-muster"] ?? {})) {
    report("refused", "x-muster", "expected a mapping with an entry for each service");
  }
  for (const [name] of entriesOf(model["x-muster"])) {
    if (names.includes(name)) continue;
    report("refused", `x-muster.${name}`, `there is no such service${suggestion(name, names)}`);
  }
}

/** Whether the file gives a volume or network a `name`. The parser fills in the default ones. */
export function hasOwnName({ project }: Stack, section: string, key: string): boolean {
  const { name, external } = objectOf(fieldOf(objectOf(project.model[section]), key));
  return name !== undefined && !external && name !== `${project.name}_${key}`;
}

/** The number of containers that Docker would start. */
export function replicasOf(settings: JsonObject): number {
  return Number(stringOf(valueAt(settings, "deploy.replicas") ?? settings["scale"] ?? 1));
}

/** The words of a service's own `entrypoint` and `command`. */
export function ownWordsOf({ settings }: Service): string[] {
  return [...stringsOf(settings["entrypoint"]), ...stringsOf(settings["command"])];
}

/** The condition on which `service` waits for `other`; `undefined` if it does not depend on it. */
export function conditionOf(service: Service, other: Service): string | undefined {
  const entry = fieldOf(objectOf(service.settings["depends_on"]), other.name);
  return entry === undefined
    ? undefined
    : stringOf(valueAt(entry, "condition")) || "service_started";
}

/** A service's health check, starting with `CMD` or `CMD-SHELL`; empty if it has none. */
export function healthTestOf({ settings }: Service): string[] {
  const test = stringsOf(valueAt(settings, "healthcheck.test"));
  const isOff = valueAt(settings, "healthcheck.disable") || test[0] === "NONE" || !test[1];
  return isOff ? [] : test;
}

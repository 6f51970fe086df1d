/** Builds the model of a Compose project. `x-muster` is the file's section for Muster. */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { type Finding, optionLine, type Report, reporter } from "./findings.ts";
import { entriesOf, fieldOf, objectOf, stringOf, stringsOf } from "./json_values.ts";
import { isManualJob, jobOptions } from "./jobs.ts";
import { classify, PROJECT_RULES, SERVICE_RULES } from "./key_rules.ts";
import { parseSettings, type ServiceSettings } from "./service.ts";
import { parseOptions, type ServiceOptions } from "./service_options.ts";

/** A Compose project. It contains secrets, so it must never be printed. */
export interface ComposeModel {
  readonly name: string;
  /** All services, sorted by name. Those in `disabledServices` have no settings. */
  readonly services: readonly ComposeService[];
  /** The names of the services whose profiles are not enabled. */
  readonly disabledServices: readonly string[];
  /** The `file` of each top-level secret that has one, whether or not a service uses it. */
  readonly secretFiles: readonly string[];
  /** The same for the configs. */
  readonly configFiles: readonly string[];
  /** Whether each service gets the best protection from the loss of a host, if the file says. */
  readonly failover?: boolean | undefined;
  /** The findings about `x-muster`, and about the keys outside the services. */
  readonly findings: readonly Finding[];
}

/** A service. Its `environment` lacks the variables that `x-muster` replaces with secrets. */
export interface ComposeService extends ServiceSettings {
  /** Its name, which is also its program's. */
  readonly name: string;
  /** It is `left-out` by `x-muster`, and `disabled` by a profile or if nothing would run it. */
  readonly state: "deployed" | "left-out" | "disabled";
  readonly options: ServiceOptions;
  readonly fromVariables: VariableUse;
  /** The findings about its keys that are not converted. They matter only if it is deployed. */
  readonly findings: readonly Finding[];
}

/** The values of a service that a variable or an `env_file` has supplied. They become secrets. */
export interface VariableUse {
  /** Names in `environment`. */
  readonly environment?: readonly string[];
  /** Names in `build.args`. */
  readonly buildArgs?: readonly string[];
  /** Indexes in `command`. */
  readonly command?: readonly number[];
  /** Indexes in `entrypoint`. */
  readonly entrypoint?: readonly number[];
  /** Indexes in `healthcheck.test`, whose first word is `CMD` or `CMD-SHELL`. */
  readonly healthcheck?: readonly number[];
}

/** What Docker's parser has found out about a project. */
export interface ParsedProject {
  /**
   * The output of `docker compose config`, with `$` no longer doubled, and its `jobs` among its
   * `services`. Each `env_file` is merged into `environment`, and a secret or config that comes
   * from a variable has it as `content`.
   */
  readonly json: JsonObject;
  /** By the name of the service. */
  readonly fromVariables: ReadonlyMap<string, VariableUse>;
  /** The services that have an `x-muster` of their own, which `json` may lack. */
  readonly misplacedOptions: readonly string[];
  /** The services that `json` lacks because their profiles are not enabled. */
  readonly disabledServices: readonly string[];
}

/** Checks and normalizes a project. It never throws: each problem is one of the `findings`. */
export function parseModel(parsed: ParsedProject): ComposeModel {
  const { json, disabledServices } = parsed;
  const findings: Finding[] = [];
  const enabled = Object.keys(objectOf(json["services"]));
  const names = [...new Set([...enabled, ...disabledServices])].sort();
  const services = names.map((name) => parseService(name, parsed, reporter(findings, name)));
  const report = reporter(findings, "");
  const failover = parseExtension(json["x-muster"], names, report);
  if (!services.some(({ state }) => state === "deployed")) {
    report("refused", "services", "there is no service to deploy");
  }
  classify(json, PROJECT_RULES, report);
  return {
    name: String(json["name"]),
    services,
    disabledServices,
    failover,
    secretFiles: filesIn(json["secrets"]),
    configFiles: filesIn(json["configs"]),
    findings,
  };
}

function parseService(name: string, parsed: ParsedProject, report: Report): ComposeService {
  const { json } = parsed;
  const entry = fieldOf(json["services"], name);
  const written = objectOf(entry);
  const settings = parseSettings(written, json);
  const extension = fieldOf(json["x-muster"], name);
  // `false` arrives as a string if it comes from a variable or has YAML's `!override`.
  const isLeftOut = stringOf(extension) === "false";
  const given = parseOptions(isLeftOut ? {} : extension, report);
  const options = isLeftOut ? given : jobOptions(objectOf(written["triggers"]), given, report);
  const isManual = !isLeftOut && isManualJob(written, extension);
  if (isManual) {
    const advice = `to run it in each deploy, add ${optionLine(name, "once: true")}`;
    report("fact", "triggers", `it has no schedule, so it is not deployed: ${advice}`);
  }
  if (parsed.misplacedOptions.includes(name) || "x-muster" in written) {
    report("refused", "x-muster", `move it to the top level, as ${optionLine(name, "…")}`);
  }
  const hasNoReplicas = (options.programFields.replicas ?? settings.replicas) === 0;
  if (hasNoReplicas) report("fact", "deploy.replicas", "it has none, so it is not deployed");
  const state = entry === undefined || hasNoReplicas || isManual ? "disabled" : "deployed";
  const findings: Finding[] = [];
  classify(withoutImpliedDependencies(written), SERVICE_RULES, reporter(findings, name));
  return {
    ...settings,
    name,
    state: isLeftOut ? "left-out" : state,
    options,
    environment: new Map(
      [...settings.environment].filter(([key]) => !options.secrets?.includes(key)),
    ),
    fromVariables: parsed.fromVariables.get(name) ?? {},
    findings,
  };
}

/** The parser adds `depends_on` with `restart` for each link and each shared namespace. */
function withoutImpliedDependencies(service: JsonObject): JsonObject {
  const linked = stringsOf(service["links"]).map((link) => link.split(":")[0]);
  const namespaces = ["cgroup", "ipc", "network_mode", "pid", "uts"].map((key) => service[key]);
  const own = entriesOf(service["depends_on"])
    .filter(([name]) => !linked.includes(name) && !namespaces.includes(`service:${name}`));
  return { ...service, depends_on: Object.fromEntries(own) as JsonObject };
}

/** Returns `failover`, the one entry that is not a service's, unless a service has that name. */
function parseExtension(
  extension: unknown,
  services: readonly string[],
  report: Report,
): boolean | undefined {
  if (!isJsonObject(extension ?? {})) {
    report("refused", "x-muster", "expected a mapping with an entry for each service");
  }
  let failover: boolean | undefined;
  for (const [name, value] of entriesOf(extension)) {
    if (services.includes(name)) continue;
    if (name === "failover") {
      failover = stringOf(value) === "true";
      if (failover || stringOf(value) === "false") continue;
      report("refused", "x-muster.failover", "expected true or false");
      continue;
    }
    const hint = suggestion(name, [...services, "failover"]) ||
      `; the file has ${services.join(", ")}`;
    report("refused", `x-muster.${name}`, `there is no such service${hint}`);
  }
  return failover;
}

function filesIn(section: unknown): string[] {
  return entriesOf(section).map(([, entry]) => stringOf(objectOf(entry)["file"])).filter(Boolean);
}

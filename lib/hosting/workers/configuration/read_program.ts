import { splitAssignments } from "../../../base/core/mod.ts";
import { readFeatures } from "../../../messaging/middleware/mod.ts";
import { isSystemService, type ServiceFeatures } from "../../../base/rpc/mod.ts";
import { LONGEST_WATCH_MS, MIN_HEALTHY_MS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { SupervisionOptions } from "../supervision/mod.ts";
import { checkAdmission } from "./admission_rules.ts";
import { checkCopyProgram } from "./copy_rules.ts";
import type { ProgramKind } from "./field.ts";
import { checkFields, checkName, FieldReader, type PlaceOf, within } from "./field_reader.ts";
import { FEATURE_FIELDS, PROGRAM_FIELDS, type ProgramEntry, SERVICES_FIELDS } from "./fields.ts";
import { checkPortFields, portsPlanOf } from "./port_rules.ts";
import { healthcheckOf } from "./healthcheck.ts";
import { checkSingleton } from "./singleton_rules.ts";
import { checkSite, staticPlanOf } from "./site_rules.ts";
import { checkTls } from "./tls_rules.ts";
import { commandWords, memoryBytes, workerRange } from "./values.ts";

const FEATURES = Object.keys(FEATURE_FIELDS) as (keyof ServiceFeatures)[];

/**
 * Validates a program's options, and fills in the defaults.
 *
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function readProgram(
  name: string,
  given: unknown,
  placeOf: PlaceOf = (path) => path || "The configuration",
): ProgramPlan {
  checkName(SERVICES_FIELDS.programs, name);
  checkFields(PROGRAM_FIELDS, given, placeOf, false);
  return planOf(name, new FieldReader(PROGRAM_FIELDS, given, placeOf), false);
}

/** Checks the rules between a program's fields, and fills in the defaults. */
export function planOf(
  name: string,
  fields: FieldReader<ProgramEntry>,
  isApplication: boolean,
): ProgramPlan {
  const { cwd, envFile, allow, group, http, tcp, replace, protocol } = fields.given;
  const { singleton, check, stopSignal, healthcheck, entrypoint, setPort } = fields.given;
  const site = staticPlanOf(fields);
  if (http) checkSite(http, fields.placeOf);
  if (http) checkAdmission(http, fields.placeOf);
  if (singleton) checkSingleton(fields);
  if (http) checkTls(http, fields.placeOf, isApplication);
  checkPortFields(fields);
  checkCopyProgram(fields);
  const ports = portsPlanOf(fields.given);
  const kind = http !== undefined
    ? "web"
    : tcp || ports || healthcheck || protocol === "none"
    ? "daemon"
    : undefined;
  const supervision = supervisionOf(fields, kind);
  if (group !== undefined && kind !== undefined && !fields.value("fenced")) {
    throw fields.wrong(
      "group",
      "a program that does not read its input may outlive its node, and run twice: it must " +
        "refuse to work under an old MUSTER_GROUP_TOKEN; " +
        `set ${fields.placeOf("fenced")} if it does`,
    );
  }
  if (replace === "overlap") checkOverlap(fields, kind, supervision);
  const words = commandWords(fields.given.command ?? []);
  // After an `entrypoint`, a word like NAME=value is an argument.
  const { command, env } = entrypoint?.length
    ? { command: words, env: {} }
    : splitAssignments(words);
  const services = servicesOf(name, fields, kind);
  const minHealthyMs = site ? 0 : fields.value("minHealthyMs", kind);
  const isWatched = !site && fields.given.minHealthyMs === undefined &&
    (isApplication || kind !== undefined);
  return {
    name,
    command,
    services,
    ...featuresOf(services, fields),
    cwd,
    env: { ...fields.value("env"), ...env },
    ...envFile !== undefined && { envFile },
    ...allow && { allow },
    after: fields.value("after"),
    group,
    ...http && { http: structuredClone(http) },
    ...site && { static: site },
    ...tcp && { tcp: structuredClone(tcp) },
    ...ports && { ports },
    ...minHealthyMs > 0 && { minHealthyMs },
    ...isWatched && { watchMs: [MIN_HEALTHY_MS, LONGEST_WATCH_MS] },
    ...replace === "stop-first" && { replace },
    ...singleton && { isSingleton: true, group: name, replace: "stop-first" },
    ...check && { check: commandWords(check) },
    ...healthcheckOf(fields),
    ...entrypoint && { entrypoint: commandWords(entrypoint) },
    ...setPort === false && { setPort },
    ...stopSignal && { stopSignal },
    supervision,
  };
}

/** Rejects `"replace": "overlap"` for a program that always stops first. */
function checkOverlap(
  fields: FieldReader<ProgramEntry>,
  kind: ProgramKind | undefined,
  { isRelayed, checkRestartMs }: SupervisionOptions,
): void {
  const { singleton, group } = fields.given;
  if (singleton || group !== undefined) throw fields.wrong("replace", "a singleton never overlaps");
  if (kind !== "daemon" || (isRelayed && checkRestartMs !== undefined)) return;
  throw fields.wrong("replace", 'a daemon stops first, unless it has "ports" and a check');
}

function supervisionOf(fields: FieldReader<ProgramEntry>, kind?: ProgramKind): SupervisionOptions {
  const { concurrency, hungAfterMs, maxMemory } = fields.given;
  const protocol = kind === "daemon" ? "none" : fields.value("protocol", kind);
  if (kind === "web" && protocol !== "none") {
    throw fields.wrong("protocol", `a program with ${fields.placeOf("http")} serves only HTTP`);
  }
  if (protocol === "plain" && concurrency !== undefined) {
    throw fields.wrong("concurrency", "a plain program answers one call at a time");
  }
  if (kind === "daemon" && fields.value("concurrency") > 1) {
    throw fields.wrong("concurrency", 'a program with the protocol "none" serves no calls');
  }
  return {
    protocol,
    ...kind === "web" && { isWeb: true },
    ...fields.given.ports && !fields.given.tcp && { isRelayed: true },
    workers: workerRange(fields.value("workers", kind)) as [number, number],
    concurrency: fields.value("concurrency", kind),
    queue: fields.value("queue", kind),
    ...fields.given.sendAhead === true && { sendsAhead: true },
    startTimeoutMs: fields.value("startTimeoutMs", kind),
    drainTimeoutMs: fields.value("drainTimeoutMs", kind),
    stopTimeoutMs: fields.value("stopTimeoutMs", kind),
    hungAfterMs: fields.value("hungAfterMs", kind),
    ...hungAfterMs !== undefined && { isHungAfterSet: true },
    ...protocol === "plain" && hungAfterMs === undefined && { maySkipCalls: true },
    maxMemoryBytes: memoryBytes(maxMemory),
    ...checksOf(fields, kind),
  };
}

/**
 * Whether a web worker that fails a check gets time to recover. An image made for Docker may close
 * its port for a while, as Gitea does to set up its database.
 */
function isCheckedLikeDaemon({ http, ports, healthcheck, checkRestartMs }: ProgramEntry): boolean {
  if ((ports ?? healthcheck) === undefined) return false;
  return http?.health === undefined || checkRestartMs !== undefined;
}

function checksOf(
  fields: FieldReader<ProgramEntry>,
  kind?: ProgramKind,
): Pick<SupervisionOptions, "checkRestartMs" | "hasCheckCommand"> {
  const { check, healthcheck, checkRestartMs } = fields.given;
  if (check !== undefined && kind !== "daemon") {
    const advice = kind === "web" ? 'use "health" in "http"' : 'set "protocol": "none" or "tcp"';
    throw fields.wrong("check", `it applies only to a daemon: ${advice}`);
  }
  // `CopyWorkers` runs its check.
  if (fields.given.tcp?.primary !== undefined) return {};
  const listens = kind === "daemon" && (fields.given.tcp ?? fields.given.listen) !== undefined;
  const isChecked = kind === "web"
    ? isCheckedLikeDaemon(fields.given)
    : listens || (check ?? healthcheck) !== undefined;
  if (!isChecked && checkRestartMs !== undefined) {
    const rule = 'it applies only to a daemon with "check", "healthcheck", "tcp" or "listen", ' +
      'or to a web program with "healthcheck" or "ports"';
    throw fields.wrong("checkRestartMs", rule);
  }
  return {
    ...isChecked && { checkRestartMs: fields.value("checkRestartMs") },
    ...(check || healthcheck) && { hasCheckCommand: true },
  };
}

function servicesOf(
  name: string,
  fields: FieldReader<ProgramEntry>,
  kind?: ProgramKind,
): readonly string[] {
  const { services = kind === undefined ? [name] : [] } = fields.given;
  if (kind !== undefined && services.length > 0) {
    const what = kind === "web" ? "a web program" : 'a program with the protocol "none"';
    throw fields.wrong("services", `${what} serves no calls`);
  }
  if (kind === undefined && services.length === 0) {
    throw fields.wrong("services", `expected ${PROGRAM_FIELDS.services.expected}`);
  }
  const taken = services.find(isSystemService);
  if (taken === undefined) return services;
  const place = fields.placeOf("services");
  throw new TypeError(`${place} has "${taken}": every node has that service already`);
}

function featuresOf(
  services: readonly string[],
  fields: FieldReader<ProgramEntry>,
): Pick<ProgramPlan, "features"> {
  const read = (from: ServiceFeatures, placeOf: PlaceOf): ServiceFeatures => {
    readFeatures(from, placeOf);
    return Object.fromEntries(FEATURES.map((field) => [field, from[field]]));
  };
  const { given, given: { perService }, placeOf } = fields;
  const direct = FEATURES.find((field) => given[field] !== undefined);
  if (direct !== undefined) {
    if (services.length === 1 && perService === undefined) {
      return { features: { [String(services)]: read(given, placeOf) } };
    }
    const rule = 'this needs exactly one service; for several, use only "perService"';
    throw fields.wrong(direct, rule);
  }
  if (perService === undefined) return {};
  const entries = Object.entries(perService).map(([service, features]) => {
    const path = `perService.${service}`;
    if (services.includes(service)) return [service, read(features, within(path, placeOf))];
    const offered = services.join(", ") || "none";
    throw new TypeError(`${placeOf(path)} is not a service of the program: it offers ${offered}`);
  });
  return { features: Object.fromEntries(entries) };
}

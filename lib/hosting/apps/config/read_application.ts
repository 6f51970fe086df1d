/** Validates an application's `services.json` as a whole, and normalizes it. */
import { posix } from "node:path";
import {
  isJsonObject,
  isWithin,
  type JsonObject,
  messageOf,
  parseSize,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { checkSchedule } from "../../../messaging/queues/mod.ts";
import {
  checkNotCron,
  QUEUE_OPERATIONS,
  type ScheduleOptions,
} from "../../../messaging/queues/protocol/mod.ts";
import {
  checkFields,
  commandWords,
  FieldReader,
  inFile,
  PROGRAM_FIELDS,
  type ProgramEntry,
  within,
} from "../../workers/configuration/mod.ts";
import { indirectSecrets, type ProgramPlan, proxySecretsOf } from "../../workers/mod.ts";
import { isEligible } from "../placement/mod.ts";
import { checkCopies } from "./copy_rules.ts";
import { checkCronFields, checkCronPrograms } from "./cron_rules.ts";
import { withDomainsExpanded, withForwarding } from "./domain.ts";
import { APPLICATION_FIELDS, type ApplicationFile } from "./fields.ts";
import { checkImageFields, splitCommand, withImageCommands } from "./image_programs.ts";
import { checkImageSource, hasImageUsers } from "./image_source.ts";
import { APPLICATION_BYTES } from "./limits.ts";
import { checkMounts, usesVolumePaths } from "./mount_rules.ts";
import { withBackupCommands } from "./named_backups.ts";
import { checkNames } from "./names.ts";
import { checkPrivatePorts } from "./private_ports.ts";
import { checkOnceFields, checkOnceOrder } from "./once_programs.ts";
import { checkProgramImages } from "./program_images.ts";
import { checkReplicas } from "./replica_rules.ts";
import { checkStandby, checkStandbyPlace } from "./standby_rules.ts";
import { checkVolumes } from "./volume_rules.ts";
import { type Application, isAppName } from "./application.ts";
import { type AppProgram, programsOf, usesEtcd } from "./app_programs.ts";
import { HOOKS, isBuildOnce, outputsOf } from "./hooks.ts";

/** The top-level fields that are stored only if they differ from their default. */
const OPTIONAL_FIELDS = [
  "env",
  "secrets",
  "volumes",
  "uses",
  "names",
  "environmentOf",
  "image",
  "runtime",
  "users",
  "standby",
  "project",
] as const;

/**
 * Validates an application's `services.json`, except what {@linkcode checkSchedules} checks.
 *
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function readApplication(given: unknown): Application {
  checkFile(given);
  const file = withBackupCommands(given);
  const top = new FieldReader(APPLICATION_FIELDS, file, inFile);
  const { name, hookTimeoutMs } = file;
  const used = OPTIONAL_FIELDS.filter((field) => isUsed(top, field));
  const hooks = HOOKS.flatMap((hook) => {
    const given = file[hook];
    if (file.image && hook === "migrate" && typeof given === "string") {
      return [[hook, splitCommand(given, hook)]];
    }
    return given ? [[hook, isBuildOnce(given) ? given : commandWords(given)]] : [];
  });
  const programs = withDomainsExpanded(file.programs);
  // `$schema`, `environments` and `literalEnv` are left out: a change of them changes no release.
  const application = {
    name,
    ...Object.fromEntries(used.map((field) => [field, file[field]])),
    ...Object.fromEntries(hooks),
    ...file.ephemeral?.length && { ephemeral: file.ephemeral },
    ...file.formerProject !== undefined && { formerProject: file.formerProject },
    ...hookTimeoutMs !== undefined && { hookTimeoutMs },
    programs: withSizesInBytes(file.standby ? withForwarding(programs) : programs),
    groups: top.value("groups"),
    queues: top.value("queues"),
    schedules: top.value("schedules"),
  } as Application;
  for (const [name, entry] of Object.entries(file.programs)) {
    const fields = new FieldReader(PROGRAM_FIELDS, entry, within(`programs.${name}`));
    if (entry.once) checkOnceFields(fields, application);
    else checkCronFields(fields);
    checkImageFields(fields, application);
    checkTlsPaths(fields);
  }
  for (const field of ["ephemeral", "users"] as const) {
    if (application[field] === undefined || application.image !== undefined) continue;
    throw top.wrong(field, 'it applies only with "image"');
  }
  checkCronPrograms(name, programsOf(application));
  checkOnceOrder(programsOf(application));
  checkProgramImages(application);
  checkVolumes(application, usesVolumePaths(application));
  checkMounts(application);
  if (usesEtcd(application) && application.volumes === undefined) {
    throw new TypeError('"etcd" needs "volumes": its keys are kept for as long as those are');
  }
  checkEnvironmentOf(top);
  checkOutputs(application);
  checkRootSite(application);
  checkPrivatePorts(application);
  checkNames(application);
  checkDeclared("queues", application.queues, (queue, options) => {
    QUEUE_OPERATIONS.create.request({ queue, options }, "");
    checkNotCron({ op: "create", queue });
  });
  checkDeclared("schedules", application.schedules, (name, options) => {
    QUEUE_OPERATIONS["schedule-set"].request({ name, options }, "");
    checkNotCron({ op: "schedule-set", name, options: options as ScheduleOptions });
  });
  const shared = file.secrets === "*" ? [] : application.secrets as string[] | undefined;
  const twice = shared?.find((name) => Object.hasOwn(application.env ?? {}, name));
  if (twice !== undefined) throw top.wrong("secrets", `"env" also sets ${twice}`);
  checkCopies(programsOf(application), application.volumes);
  checkStandby(application, programsOf(application).map(({ plan }) => plan));
  checkReplicas(programsOf(application), application.volumes);
  checkPlacement(programsOf(application));
  const indirect = Object.values(file.programs).flatMap(indirectSecrets);
  checkProxySecrets(programsOf(application), [...shared ?? [], ...indirect]);
  const ownSecrets = programsOf(application)
    .flatMap(({ secrets, plan }) => [...secrets, ...proxySecretsOf(plan.http)]);
  checkImageSource(application, [...shared ?? [], ...ownSecrets, ...indirect]);
  const bytes = utf8Bytes(JSON.stringify(application));
  if (bytes <= APPLICATION_BYTES) return application;
  throw new TypeError(`The file has ${bytes} bytes of JSON; the limit is ${APPLICATION_BYTES}`);
}

function isUsed(top: FieldReader<ApplicationFile>, field: typeof OPTIONAL_FIELDS[number]): boolean {
  if (field === "standby") return Boolean(top.given.standby);
  if (field === "users") return hasImageUsers(top.given);
  return Object.keys(top.value(field) ?? {}).length > 0;
}

/** Rejects PEM pasted as a path. The key would be stored in the release, and quoted in an error. */
function checkTlsPaths({ given, placeOf }: FieldReader<ProgramEntry>): void {
  if (!JSON.stringify(given.http?.tls ?? null).includes("-----BEGIN ")) return;
  throw new TypeError(
    `${placeOf("http.tls")} has PEM in the place of a path: store it with muster secret set, ` +
      'and name the secrets in "certSecret" and "keySecret"',
  );
}

function checkEnvironmentOf(top: FieldReader<ApplicationFile>): void {
  const { name, environmentOf, environments } = top.given;
  if (environmentOf === undefined) return;
  if (environments) throw top.wrong("environmentOf", 'an environment has no "environments"');
  const prefix = `${environmentOf}-`;
  if (name.startsWith(prefix) && isAppName(name.slice(prefix.length))) return;
  throw top.wrong("name", `with "environmentOf", expected one like ${prefix}staging`);
}

/** Validates each field by itself. With `image`, a program needs no `command`. */
function checkFile(file: unknown): asserts file is ApplicationFile {
  const completed: unknown = isJsonObject(file) && "image" in file && isJsonObject(file["programs"])
    ? { ...file, programs: withImageCommands(file["programs"]) }
    : file;
  checkStandbyPlace(file);
  checkFields(APPLICATION_FIELDS, completed, inFile, true);
}

/** Refuses `"static": "."` if the directory is known to hold more than a site. */
function checkRootSite(application: Application): void {
  const plans = programsOf(application).map(({ plan }) => plan);
  const site = plans.find((plan) => plan.static?.directory === ".");
  if (site === undefined) return;
  const hasKeyFile = ({ http }: ProgramPlan) =>
    typeof http?.tls === "object" && "key" in http.tls && !http.tls.key.startsWith("/");
  const [exposed] = [
    ...plans.filter((plan) => !plan.static).map(({ name }) => `the code of ${name}`),
    ...plans.filter(hasKeyFile).map(({ name }) => `the TLS key of ${name}`),
    ...Object.keys(application.volumes ?? {}).map((name) => `the volume ${name}`),
  ];
  if (exposed === undefined) return;
  throw new TypeError(
    `programs.${site.name}.static is ".", which would publish ${exposed}: move the site into a ` +
      'directory, like "public"',
  );
}

/**
 * Validates the cron expressions and time zones, for which a parser has to be loaded.
 *
 * @throws {TypeError} naming the schedule.
 */
export async function checkSchedules(application: Application): Promise<void> {
  for (const field of ["schedules", "programs"] as const) {
    for (const [name, options] of Object.entries(application[field])) {
      await checkSchedule(options as ScheduleOptions).catch((cause) => {
        throw new TypeError(`${field}.${name}: ${messageOf(cause)}`, { cause });
      });
    }
  }
}

/** Rejects an output that a member would discard before its programs start. */
function checkOutputs(application: Application): void {
  const volumes = Object.values(application.volumes ?? {}).map(({ path }) => posix.join(path, "."));
  for (const output of outputsOf(application)) {
    const wrong = (why: string) => new TypeError(`build.outputs has ${output}: ${why}`);
    if (volumes.some((path) => isWithin(output, path))) throw wrong("a volume takes its place");
    if (application.install !== undefined && isWithin(output, "node_modules")) {
      throw wrong('"install" would replace it, so create it in "install" instead');
    }
  }
}

/**
 * A release holds a `maxMemory` as bytes, unless its unit is a plain K, M or G. In another form, an
 * unchanged file would differ from its stored release.
 */
function withSizesInBytes(programs: Readonly<Record<string, ProgramEntry>>): JsonObject {
  const entries = Object.entries(programs).map(([name, program]) => {
    const size = String(program.maxMemory ?? 0);
    const isPlain = /^[\d.]+[KMG]?B?$/i.test(size);
    return [name, isPlain ? program : { ...program, maxMemory: parseSize(size) }];
  });
  return Object.fromEntries(entries);
}

/** Checks what the queue service demands beyond the types, such as `cron` or `everyMs`. */
function checkDeclared(
  field: string,
  declared: object,
  check: (name: string, options: unknown) => void,
): void {
  for (const [name, options] of Object.entries(declared)) {
    try {
      check(name, options);
    } catch (cause) {
      throw new TypeError(`${field}.${name}: ${messageOf(cause)}`, { cause });
    }
  }
}

function checkProxySecrets(programs: readonly AppProgram[], shared: readonly string[]): void {
  const variables = [...shared, ...programs.flatMap(({ secrets }) => secrets)];
  for (const { plan: { name, http } } of programs) {
    const listed = proxySecretsOf(http).find((secret) => variables.includes(secret));
    if (listed === undefined) continue;
    const field = listed === http?.basicAuth ? "basicAuth" : "tls";
    const rule = `no program gets a secret of "${field}"; remove it from "secrets"`;
    throw new TypeError(`programs.${name}.http.${field} names ${listed}: ${rule}`);
  }
}

/** Rejects a program that could be placed on a member without the programs that it needs there. */
function checkPlacement(programs: readonly AppProgram[]): void {
  for (const { plan: { name, after, group }, on } of programs) {
    for (const other of programs) {
      if (isEligible(other, on)) continue;
      const place = `programs.${name}.on must include the tags of ${other.plan.name}`;
      if (after.includes(other.plan.name)) throw new TypeError(`${place}, which it starts after`);
      if (group !== undefined && group === other.plan.group) {
        throw new TypeError(`${place}: the group ${group} runs on one member`);
      }
    }
  }
}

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
  type QueueOptions,
  type ScheduleOptions,
} from "../../../messaging/queues/protocol/mod.ts";
import {
  checkFields,
  commandWords,
  conforms,
  FieldReader,
  inFile,
  PROGRAM_FIELDS,
  type ProgramEntry,
  readServices,
  within,
} from "../../workers/configuration/mod.ts";
import { indirectSecrets, type ProgramPlan, proxySecretsOf } from "../../workers/mod.ts";
import { isEligible } from "../placement/mod.ts";
import { checkCopies } from "./copy_rules.ts";
import { checkCronFields, checkCronPrograms } from "./cron_rules.ts";
import { withDomainsExpanded, withForwarding } from "./domain.ts";
import {
  APP_NAME,
  APPLICATION_FIELDS,
  type ApplicationFile,
  type BuildOptions,
  type VolumeOptions,
} from "./fields.ts";
import { checkImageFields, splitCommand, withImageCommands } from "./image_programs.ts";
import { checkImageSource, type ImageFields } from "./image_source.ts";
import { APPLICATION_BYTES, IMAGE_DAEMON_START_MS, NOTED_VARIABLES } from "./limits.ts";
import { checkMounts } from "./mount_rules.ts";
import { checkNames, type Names } from "./names.ts";
import { checkPrivatePorts, isTcpServer } from "./private_ports.ts";
import { checkOnceFields, checkOnceOrder } from "./once_programs.ts";
import { releasePath } from "./release_paths.ts";
import { checkReplicas } from "./replica_rules.ts";
import { checkStandby, checkStandbyPlace, type StandbyOptions } from "./standby_rules.ts";
import { checkVolumes } from "./volume_rules.ts";

/** A validated application file. It is plain JSON, and valid as an application file again. */
export interface Application extends ImageFields {
  /** The application's name, which is safe as a file name. */
  readonly name: string;
  /** The application that it is an environment of. `name` is that, a dash, and the environment. */
  readonly environmentOf?: string;
  /** The group of applications that it belongs to. */
  readonly project?: string;
  /** The project that an admin's deploy may move it from; empty for none. */
  readonly formerProject?: string;
  /** Variables for the hooks and all programs; absent if there are none. */
  readonly env?: Readonly<Record<string, string>>;
  /** The secrets of all programs, hooks and commands; absent if there are none. */
  readonly secrets?: readonly string[] | "*";
  /** The programs whose private ports it needs, as `APP/PROGRAM`; absent if there are none. */
  readonly uses?: readonly string[];
  /** The host names that lead to programs of its project; absent if there are none. */
  readonly names?: Names;
  /** The volumes by name; absent if there are none. */
  readonly volumes?: Readonly<Record<string, VolumeOptions>>;
  /** Absent without a standby: see `standbyOptionsOf`. */
  readonly standby?: true | Partial<StandbyOptions>;
  /** The paths of `VOLUME` that need no volume; absent if there are none. */
  readonly ephemeral?: readonly string[];
  /** Runs on every member, in the release directory. */
  readonly install?: readonly string[];
  /** Runs after `install`; in `muster dev`, after every change. See {@linkcode hookOf}. */
  readonly build?: readonly string[] | BuildOptions;
  /** Runs on one member, before any program is switched. */
  readonly migrate?: readonly string[];
  /** Milliseconds for each hook, if the default does not suit. */
  readonly hookTimeoutMs?: number;
  /** The programs as they were written: see {@linkcode programsOf}. */
  readonly programs: Readonly<Record<string, JsonObject>>;
  /** The singleton groups. */
  readonly groups: JsonObject;
  /** The options of each declared queue. */
  readonly queues: Readonly<Record<string, Partial<QueueOptions>>>;
  /** The declared schedules. */
  readonly schedules: Readonly<Record<string, ScheduleOptions>>;
}

/** A program of an application. */
export interface AppProgram {
  /** How to run it. Relative paths are relative to the release directory. */
  readonly plan: ProgramPlan;
  /** The tags that a member must have to run it; none for every member. */
  readonly on: Readonly<Record<string, string>>;
  /** On how many of those members it runs; absent for all. */
  readonly replicas?: number;
  /** The names of the secrets that it gets. */
  readonly secrets: readonly string[];
  /** Patterns of the files for which `muster dev` reloads it; `undefined` for all. */
  readonly watch: readonly string[] | undefined;
  /** Set if it runs to completion on a schedule, and is not supervised. */
  readonly cron?: CronOptions;
  /** Set if it runs to completion in each deploy, and is not supervised. */
  readonly isOnce?: true;
}

/** When a program runs, and for how long at most. */
export interface CronOptions {
  /** The cron expression. */
  readonly cron: string;
  /** Its IANA time zone. */
  readonly timeZone: string;
  /** Milliseconds after which a run is stopped. */
  readonly timeoutMs?: number;
}

/** The hooks, in the order in which they run. */
export const HOOKS = ["install", "build", "migrate"] as const;

/**
 * For each of these top-level fields, a field that every program is then stored with. Version 0.3.0
 * would ignore them in an assignment or on its disk, but refuses a program with an unknown field.
 */
const MARKS = {
  env: "needsTopLevelEnv",
  secrets: "needsTopLevelSecrets",
  volumes: "needsVolumes",
  uses: "needsUses",
  names: "needsNames",
  environmentOf: "needsEnvironments",
  image: "needsImage",
  runtime: "needsRuntime",
  standby: "needsStandby",
  project: "needsProject",
} as const;

/** Marks the programs of a release that was deployed without `admin`, in the same way. */
const ISOLATION_MARK = "needsIsolation";

/** Marks those of a release in which a volume has a `seed`. Version 0.6.0 would ignore that. */
const SEED_MARK = "needsSeed";

/** The rule for {@linkcode isAppName}, for error messages. */
export const APP_NAME_RULE: string = `expected ${APP_NAME.expected}`;

/** Whether a value can name an application. */
export function isAppName(name: unknown): name is string {
  return conforms(name, APP_NAME.schema);
}

/**
 * Validates an application's `services.json`, except what {@linkcode checkSchedules} checks.
 *
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function readApplication(given: unknown): Application {
  const file: unknown = isJsonObject(given) && isJsonObject(given["programs"])
    ? { ...given, programs: marked(given["programs"], []) }
    : given;
  checkFile(file);
  const top = new FieldReader(APPLICATION_FIELDS, file, inFile);
  const { name, hookTimeoutMs } = file;
  const used = (Object.keys(MARKS) as (keyof typeof MARKS)[])
    .filter((field) =>
      field === "standby" ? file.standby : Object.keys(top.value(field) ?? {}).length > 0
    );
  const marks: string[] = used.map((field) => MARKS[field]);
  if (Object.values(file.volumes ?? {}).some(({ seed }) => seed)) marks.push(SEED_MARK);
  const hooks = HOOKS.flatMap((hook) => {
    const given = file[hook];
    if (file.image && hook === "migrate" && typeof given === "string") {
      return [[hook, splitCommand(given, hook)]];
    }
    return given ? [[hook, isBuildOnce(given) ? given : commandWords(given)]] : [];
  });
  const programs = withDomainsExpanded(file.programs);
  // `$schema` and `environments` are left out, so that older members accept the result.
  const application = {
    name,
    ...Object.fromEntries(used.map((field) => [field, file[field]])),
    ...Object.fromEntries(hooks),
    ...file.ephemeral?.length && { ephemeral: file.ephemeral },
    ...file.formerProject !== undefined && { formerProject: file.formerProject },
    ...hookTimeoutMs !== undefined && { hookTimeoutMs },
    programs: marked(
      withPortableSizes(file.standby ? withForwarding(programs) : programs),
      marks,
    ),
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
  if (application.ephemeral && !application.image) {
    throw top.wrong("ephemeral", 'it applies only with "image"');
  }
  checkCronPrograms(name, programsOf(application));
  checkOnceOrder(programsOf(application));
  checkVolumes(application.volumes ?? {}, application.image !== undefined);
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
  checkStandby(application);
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

/** Keeps a pasted key out of the release, and out of the error about a file of that name. */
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

/** An application's programs, in dependency order. */
export function programsOf({ programs, groups, env, volumes, image }: Application): AppProgram[] {
  const completed = image ? withImageCommands(programs) : programs;
  const entries = Object.entries(marked(completed, [])).map(([name, entry]) => {
    if (!isJsonObject(entry)) return [name, entry];
    // A program that runs to completion takes no calls, and a database locks its files.
    if ("cron" in entry || entry["once"]) return [name, { protocol: "none", ...entry }];
    const mayLock = "tcp" in entry || (image !== undefined && !("static" in entry));
    return [name, {
      ...mayLock && volumes && { replace: "stop-first" },
      ...image && isCheckedDaemon(entry) && { startTimeoutMs: IMAGE_DAEMON_START_MS },
      ...entry,
    }];
  });
  const file = { programs: Object.fromEntries(entries), groups, env };
  return readServices(file, true).map((read) => {
    const entry = programs[read.name] as unknown as ProgramEntry;
    // The `cwd` of an image's program is not one on the host.
    const plan = image
      ? { ...read, cwd: undefined, command: entry.command ? read.command : [] }
      : read;
    const fields = new FieldReader(PROGRAM_FIELDS, entry, within(`programs.${plan.name}`));
    checkPaths(fields, plan.cwd);
    const secrets = [...new Set(fields.value("secrets"))];
    const twice = secrets.find((name) => Object.hasOwn(plan.env, name));
    if (twice !== undefined) throw fields.wrong("secrets", `"env" also sets ${twice}`);
    const { watch, cron, timeoutMs, replicas } = entry;
    const program = { plan, on: fields.value("on"), secrets, watch, ...replicas && { replicas } };
    if (entry.once) return { ...program, isOnce: true };
    if (cron === undefined) return program;
    const limit = timeoutMs === undefined ? {} : { timeoutMs };
    return { ...program, cron: { cron, timeZone: fields.value("timeZone"), ...limit } };
  });
}

/** Whether a program may set up a new volume before it is ready, and sets no timeout itself. */
export function maySetUp({ programs, image }: Application, name: string): boolean {
  const entry = programs[name] ?? {};
  if ("startTimeoutMs" in entry || "static" in entry) return false;
  return isCheckedDaemon(entry) || (image !== undefined && "http" in entry);
}

function isCheckedDaemon(entry: JsonObject): boolean {
  return isTcpServer(entry) || "check" in entry || "healthcheck" in entry;
}

/** Whether the named program, or by default any, has `etcd`. */
export function usesEtcd({ programs }: Application, name?: string): boolean {
  return Object.entries(programs).some(([each, { etcd }]) => etcd && each === (name ?? each));
}

/** Whether only a member that isolates may run it. */
export function needsIsolation({ programs }: Application): boolean {
  return Object.values(programs).some((program) => ISOLATION_MARK in program);
}

/** Sets {@linkcode needsIsolation}. A file cannot: `readApplication` removes the mark. */
export function withIsolationMark(application: Application): Application {
  const programs = Object.entries(application.programs)
    .map(([name, program]) => [name, { ...program, [ISOLATION_MARK]: true }]);
  return { ...application, programs: Object.fromEntries(programs) };
}

/** A hook's program and its arguments, if the application has that hook. */
export function hookOf(
  application: Application,
  hook: typeof HOOKS[number],
): readonly string[] | undefined {
  const given = application[hook];
  return isBuildOnce(given) ? commandWords(given.command) : given;
}

/** The normalized outputs of a build that runs on one member; none for any other. */
export function outputsOf({ build }: Application): string[] {
  return isBuildOnce(build) ? build.outputs.flatMap((path) => releasePath(path) ?? []) : [];
}

/** The normalized directories that the programs name in `http.assets`. */
export function assetDirectories(application: Application): string[] {
  return programsOf(application).flatMap(({ plan }) => Object.values(plan.http?.assets ?? {}))
    .flatMap((path) => releasePath(path) ?? []);
}

function isBuildOnce(hook: unknown): hook is BuildOptions {
  return isJsonObject(hook);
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

/** Whether a program runs all the time, unlike one with `cron` or `once`. */
export function isSupervised({ cron, isOnce }: AppProgram): boolean {
  return cron === undefined && !isOnce;
}

/** Whether a deploy has the step `migrate`: for that hook, or for programs with `once`. */
export function hasMigration({ migrate, programs }: Application): boolean {
  return migrate !== undefined || Object.values(programs).some(({ once }) => once);
}

/** Says which variables of the programs the hooks lack, since a hook may well run without them. */
export function hookNotes(application: Application): string[] {
  const hooks = HOOKS.filter((hook) => application[hook] !== undefined);
  const { env: shared = {}, secrets = [] } = application;
  const given = new Set([...Object.keys(shared), ...secrets === "*" ? [] : secrets]);
  const missing = new Set(
    programsOf(application).flatMap(({ plan: { env, envFile } }) => [
      ...Object.entries(env)
        // A web program's port means nothing to a hook.
        .filter(([name, value]) => !given.has(name) && !/\$\{?PORT\b/.test(value)).map(([name]) =>
          name
        ),
      ...envFile === undefined ? [] : [`those in ${envFile}`],
    ]),
  );
  if (hooks.length === 0 || missing.size === 0) return [];
  const names = [...missing].slice(0, NOTED_VARIABLES).join(", ");
  const more = missing.size > NOTED_VARIABLES ? ` and ${missing.size - NOTED_VARIABLES} more` : "";
  const who = hooks.join(", ").replace(/, (?=\w+$)/, " and ");
  return [
    `${who} ${hooks.length === 1 ? "does" : "do"} not get these variables of programs: ` +
    `${names}${more}; put those that a hook needs in the top-level "env" or "secrets"`,
  ];
}

/** The programs with `maxMemory` in bytes where version 0.4.0 does not know its spelling. */
function withPortableSizes(programs: Readonly<Record<string, ProgramEntry>>): JsonObject {
  const entries = Object.entries(programs).map(([name, program]) => {
    const size = String(program.maxMemory ?? 0);
    const isKnown = /^[\d.]+[KMG]?B?$/i.test(size);
    return [name, isKnown ? program : { ...program, maxMemory: parseSize(size) }];
  });
  return Object.fromEntries(entries);
}

/** The programs with just these `MARKS`. What is not an object is left for the validation. */
function marked(programs: JsonObject, marks: readonly string[]): JsonObject {
  return Object.fromEntries(
    Object.entries(programs).map(([name, options]) => {
      if (!isJsonObject(options)) return [name, options];
      const fields = Object.entries(options)
        .filter(([field]) => ![...Object.values(MARKS), ISOLATION_MARK, SEED_MARK].includes(field));
      return [name, Object.fromEntries([...fields, ...marks.map((mark) => [mark, true])])];
    }),
  );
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

/** An absolute path names something on each member, and is the user's choice. */
function checkPaths(fields: FieldReader<ProgramEntry>, cwd = "."): void {
  const { envFile = "." } = fields.given;
  for (const [field, path] of [["cwd", cwd], ["envFile", posix.join(cwd, envFile)]] as const) {
    const isRelative = !posix.isAbsolute(String(fields.given[field]));
    if (!isRelative || !/^\.\.(\/|$)/.test(posix.normalize(path))) continue;
    throw fields.wrong(field, "it leaves the release; use a path inside it, or an absolute one");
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

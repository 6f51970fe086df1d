import { posix } from "node:path";
import { isJsonObject, type JsonObject, messageOf, utf8Bytes } from "../../core/mod.ts";
import { checkSchedule } from "../../queues/mod.ts";
import {
  QUEUE_OPERATIONS,
  queueName,
  type QueueOptions,
  type ScheduleOptions,
} from "../../queues/protocol/mod.ts";
import {
  FieldReader,
  readEnvironment,
  readServices,
  within,
} from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { APPLICATION_BYTES, DECLARATIONS, HOOK_MAX_MS, NOTED_VARIABLES } from "./limits.ts";

/** A validated application file. It is plain JSON, and valid as an application file again. */
export interface Application {
  /** The application's name, which is safe as a file name. */
  readonly name: string;
  /** Variables for the hooks and all programs; absent if there are none. */
  readonly env?: Readonly<Record<string, string>>;
  /** Runs on every member, in the release directory. */
  readonly install?: readonly string[];
  /** Runs after `install`; in `muster dev`, after every change. */
  readonly build?: readonly string[];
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
  /** The names of the secrets that it gets. */
  readonly secrets: readonly string[];
  /** Patterns of the files for which `muster dev` reloads it; `undefined` for all. */
  readonly watch: readonly string[] | undefined;
}

/** The hooks, in the order in which they run. */
export const HOOKS = ["install", "build", "migrate"] as const;

const FIELDS = [
  "name",
  "env",
  "install",
  "build",
  "migrate",
  "hookTimeoutMs",
  "programs",
  "groups",
  "queues",
  "schedules",
];

/**
 * A field that every program of an application with `env` is stored with. Version 0.3.0 would
 * ignore `env` in an assignment or on its disk, but refuses a program with an unknown field.
 */
const ENV_MARK = "needsTopLevelEnv";

/** The rule for {@linkcode isAppName}, for error messages. */
export const APP_NAME_RULE =
  "expected 1 to 63 lowercase letters, digits, - and _, starting with a letter or digit";

/** Whether a value can name an application. Lowercase only, for case-insensitive file systems. */
export function isAppName(name: unknown): name is string {
  return typeof name === "string" && /^[a-z0-9][a-z0-9_-]{0,62}$/.test(name);
}

/**
 * Validates an application's `services.json`, except what {@linkcode checkSchedules} checks.
 *
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function readApplication(given: unknown): Application {
  const top = new FieldReader((field) => field || "The file", given, FIELDS);
  const name = top.value("name");
  if (!isAppName(name)) throw top.wrong("name", APP_NAME_RULE);
  const env = readEnvironment(top);
  const hasEnv = Object.keys(env).length > 0;
  const application = {
    name,
    ...hasEnv && { env },
    ...readHook(top, "install"),
    ...readHook(top, "build"),
    ...readHook(top, "migrate"),
    ...top.value("hookTimeoutMs") !== undefined &&
      { hookTimeoutMs: top.integer("hookTimeoutMs", 1, HOOK_MAX_MS, "in milliseconds", 0) },
    programs: marked(readObject(top, "programs"), hasEnv),
    groups: readObject(top, "groups"),
    queues: readDeclarations(top, "queues", (queue, options) => {
      QUEUE_OPERATIONS.create.request({ queue, options }, "");
    }),
    schedules: readDeclarations(top, "schedules", (name, options) => {
      QUEUE_OPERATIONS["schedule-set"].request({ name, options }, "");
    }),
  } as unknown as Application;
  checkPlacement(programsOf(application));
  const bytes = utf8Bytes(JSON.stringify(application));
  if (bytes <= APPLICATION_BYTES) return application;
  throw new TypeError(`The file has ${bytes} bytes of JSON; the limit is ${APPLICATION_BYTES}`);
}

/**
 * Validates the cron expressions and time zones, for which a parser has to be loaded.
 *
 * @throws {TypeError} naming the schedule.
 */
export async function checkSchedules({ schedules }: Application): Promise<void> {
  for (const [name, options] of Object.entries(schedules)) {
    await checkSchedule(options).catch((cause) => {
      throw new TypeError(`schedules.${name}: ${messageOf(cause)}`, { cause });
    });
  }
}

/** An application's programs, in dependency order. */
export function programsOf({ programs, groups, env }: Application): AppProgram[] {
  const file = { programs: marked(programs, false), groups, env };
  return readServices(file, ["on", "secrets", "watch"]).map((plan) => {
    const options = programs[plan.name] as JsonObject;
    const fields = new FieldReader(within(`programs.${plan.name}`), options, Object.keys(options));
    checkPaths(fields, plan);
    const watch = fields.texts("watch", "patterns as in .gitignore");
    return { plan, on: readTags(fields), secrets: readSecrets(fields, plan), watch };
  });
}

/** Whether a member with these tags runs a program. */
export function isPlacedOn(
  { on }: Pick<AppProgram, "on">,
  tags: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(on).every(([key, value]) => tags[key] === value);
}

/** Says which variables of the programs the hooks lack, since a hook may well run without them. */
export function hookNotes(application: Application): string[] {
  const hooks = HOOKS.filter((hook) => application[hook] !== undefined);
  const missing = new Set(
    programsOf(application).flatMap(({ plan: { env, envFile } }) => [
      ...Object.entries(env)
        // A web program's port means nothing to a hook.
        .filter(([name, value]) =>
          !Object.hasOwn(application.env ?? {}, name) && !/\$\{?PORT\b/.test(value)
        ).map(([name]) => name),
      ...envFile === undefined ? [] : [`those in ${envFile}`],
    ]),
  );
  if (hooks.length === 0 || missing.size === 0) return [];
  const names = [...missing].slice(0, NOTED_VARIABLES).join(", ");
  const more = missing.size > NOTED_VARIABLES ? ` and ${missing.size - NOTED_VARIABLES} more` : "";
  const who = hooks.join(", ").replace(/, (?=\w+$)/, " and ");
  return [
    `${who} ${hooks.length === 1 ? "does" : "do"} not get these variables of programs: ` +
    `${names}${more}; put those that a hook needs in the top-level "env"`,
  ];
}

/** The programs with or without `ENV_MARK`. What is not an object is left for the validation. */
function marked(programs: JsonObject, isMarked: boolean): JsonObject {
  return Object.fromEntries(
    Object.entries(programs).map(([name, options]) => {
      if (!isJsonObject(options)) return [name, options];
      const { [ENV_MARK]: _mark, ...fields } = options;
      return [name, isMarked ? { ...fields, [ENV_MARK]: true } : fields];
    }),
  );
}

function readObject(top: FieldReader, field: string): JsonObject {
  const value = top.value(field) ?? {};
  if (isJsonObject(value)) return value;
  throw top.wrong(field, "expected an object with a field for each name");
}

function readHook(top: FieldReader, field: string): Record<string, string[]> {
  const line = top.value(field);
  if (line === undefined) return {};
  const words = typeof line === "string" && line.trim() !== "" ? ["sh", "-c", line] : line;
  const isCommand = Array.isArray(words) && words.length > 0 && words[0] !== "" &&
    words.every((word) => typeof word === "string" && !word.includes("\0"));
  if (isCommand) return { [field]: words };
  throw top.wrong(field, "expected a shell command, or a program and its arguments as an array");
}

function readDeclarations(
  top: FieldReader,
  field: string,
  check: (name: string, options: unknown) => void,
): JsonObject {
  const declared = readObject(top, field);
  const entries = Object.entries(declared);
  if (entries.length > DECLARATIONS) throw top.wrong(field, `expected at most ${DECLARATIONS}`);
  for (const [name, options] of entries) {
    try {
      queueName(name, name);
      check(name, options);
    } catch (cause) {
      const reason = messageOf(cause).replace(' in "options"', "");
      throw new TypeError(`${field}.${name}: ${reason}`, { cause });
    }
  }
  return declared;
}

/** An absolute path names something on each member, and is the user's choice. */
function checkPaths(fields: FieldReader, { cwd = ".", envFile = "." }: ProgramPlan): void {
  for (const [field, path] of [["cwd", cwd], ["envFile", posix.join(cwd, envFile)]] as const) {
    const isRelative = !posix.isAbsolute(String(fields.value(field)));
    if (!isRelative || !/^\.\.(\/|$)/.test(posix.normalize(path))) continue;
    throw fields.wrong(field, "it leaves the release; use a path inside it, or an absolute one");
  }
}

function readTags(fields: FieldReader): Record<string, string> {
  const on = fields.value("on") ?? {};
  if (isJsonObject(on) && Object.values(on).every((value) => typeof value === "string")) {
    return on as Record<string, string>;
  }
  throw fields.wrong("on", 'expected tags with string values, like {"role": "worker"}');
}

function readSecrets(fields: FieldReader, { env }: ProgramPlan): string[] {
  const names = fields.value("secrets") ?? [];
  // Not `fields.wrong`, which would show a value that was put here by mistake.
  if (!Array.isArray(names) || !names.every(isSecretName)) {
    throw new TypeError(
      `${fields.placeOf("secrets")} must be an array of variable names, like ["DATABASE_URL"]: ` +
        "set their values with muster secret",
    );
  }
  const twice = names.find((name) => Object.hasOwn(env, name));
  if (twice !== undefined) throw fields.wrong("secrets", `"env" also sets ${twice}`);
  return [...new Set(names)];
}

function isSecretName(name: unknown): name is string {
  return typeof name === "string" && /^[A-Za-z_]\w*$/.test(name);
}

/** Rejects a program that could be placed on a member without the programs that it needs there. */
function checkPlacement(programs: readonly AppProgram[]): void {
  for (const { plan: { name, after, group }, on } of programs) {
    for (const other of programs) {
      if (isPlacedOn(other, on)) continue;
      const place = `programs.${name}.on must include the tags of ${other.plan.name}`;
      if (after.includes(other.plan.name)) throw new TypeError(`${place}, which it starts after`);
      if (group !== undefined && group === other.plan.group) {
        throw new TypeError(`${place}: the group ${group} runs on one member`);
      }
    }
  }
}

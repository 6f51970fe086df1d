/** The programs of a validated application, with their defaults. */
import { posix } from "node:path";
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import {
  FieldReader,
  PROGRAM_FIELDS,
  type ProgramEntry,
  readServices,
  within,
} from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { type Tags, USER_POOL_TAG } from "../placement/mod.ts";
import { withImageCommands } from "./image_programs.ts";
import { hasImageUsers } from "./image_source.ts";
import { IMAGE_DAEMON_START_MS } from "./limits.ts";
import { isTcpServer } from "./private_ports.ts";
import { releasePath } from "./release_paths.ts";
import type { Application } from "./application.ts";
import { asWritten } from "./stored_form.ts";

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

/** An application never changes, and reading its programs validates them all again. */
const READ = new WeakMap<Application, readonly AppProgram[]>();

/** An application's programs, in dependency order. */
export function programsOf(application: Application): readonly AppProgram[] {
  const programs = READ.get(application) ?? readPrograms(application);
  READ.set(application, programs);
  return programs;
}

function readPrograms(application: Application): AppProgram[] {
  const { programs, groups, env, volumes, image } = asWritten(application);
  const completed = image ? withImageCommands(programs) : programs;
  const entries = Object.entries(completed).map(([name, entry]) => {
    if (!isJsonObject(entry)) return [name, entry];
    // Defaults: a program that runs to completion takes no calls. One that may be a database could
    // lock its files, so it stops before its replacement starts.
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
    const entry = programs[read.name] as ProgramEntry;
    // An image's `cwd` is no path on the host. Without a `command`, its `CMD` applies later.
    const plan = image
      ? { ...read, cwd: undefined, command: entry.command ? read.command : [] }
      : read;
    const fields = new FieldReader(PROGRAM_FIELDS, entry, within(`programs.${plan.name}`));
    checkPaths(fields, plan.cwd);
    const secrets = [...new Set(fields.value("secrets"))];
    const twice = secrets.find((name) => Object.hasOwn(plan.env, name));
    if (twice !== undefined) throw fields.wrong("secrets", `"env" also sets ${twice}`);
    const { watch, cron, timeoutMs, replicas } = entry;
    const on = { ...fields.value("on"), ...impliedTags(application) };
    const program = { plan, on, secrets, watch, ...replicas && { replicas } };
    if (entry.once) return { ...program, isOnce: true };
    if (cron === undefined) return program;
    const limit = timeoutMs === undefined ? {} : { timeoutMs };
    return { ...program, cron: { cron, timeZone: fields.value("timeZone"), ...limit } };
  });
}

/** Tags needed besides `on`: an image's real users need a user pool (subordinate user IDs). */
export function impliedTags(application: Application): Tags {
  return hasImageUsers(application) ? { [USER_POOL_TAG]: "true" } : {};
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

/** The normalized directories that the programs name in `http.assets`. */
export function assetDirectories(application: Application): string[] {
  return programsOf(application).flatMap(({ plan }) => Object.values(plan.http?.assets ?? {}))
    .flatMap((path) => releasePath(path) ?? []);
}

/** Whether a program runs all the time, unlike one with `cron` or `once`. */
export function isSupervised({ cron, isOnce }: AppProgram): boolean {
  return cron === undefined && !isOnce;
}

/** Rejects a relative `cwd` or `envFile` that leaves the release. Absolute paths are allowed. */
function checkPaths(fields: FieldReader<ProgramEntry>, cwd = "."): void {
  const { envFile = "." } = fields.given;
  for (const [field, path] of [["cwd", cwd], ["envFile", posix.join(cwd, envFile)]] as const) {
    const isRelative = !posix.isAbsolute(String(fields.given[field]));
    if (!isRelative || !/^\.\.(\/|$)/.test(posix.normalize(path))) continue;
    throw fields.wrong(field, "it leaves the release; use a path inside it, or an absolute one");
  }
}

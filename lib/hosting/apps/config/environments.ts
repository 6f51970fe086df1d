/** An environment is a JSON Merge Patch (RFC 7396) of the file, deployed as `APP-ENVIRONMENT`. */
import {
  isJsonObject,
  type JsonObject,
  messageOf,
  withoutSecrets,
} from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { type Application, checkSchedules, readApplication } from "./application.ts";
import { type ApplicationFile, UNPATCHED_FIELDS } from "./fields.ts";
import { sharedNames } from "./shared_names.ts";

/** One of a file's environments. */
export interface Environment {
  /** The merged file. */
  readonly file: JsonObject;
  /** The same, validated. */
  readonly application: Application;
  /** What the patch leaves as it is, but may need to change, as `PATH: VALUE`. */
  readonly inherited: readonly string[];
  /** Describes the host names, queues and other names that the file also has without the patch. */
  readonly shared: readonly string[];
}

const NOTED_PATH =
  /^(?:(?:programs\..+\.)?env\..+|(?:programs|schedules)\..+\.(?:envFile|cron|everyMs))$/;
/** The fields that win over `domain`. */
const DOMAIN_OVERRIDE = /^(programs\..+\.http)\.(?:port|bind|tls\.cert|tls\.certSecret)$/;
/** A variable whose value should stay out of the logs of CI. */
const CREDENTIAL = /env\.\w*(?:KEY|TOKEN|SECRET|PASS)\w*$/i;

/**
 * Applies an environment to a file that has passed `readApplication`.
 *
 * @throws {TypeError} naming the field by its place in the file as it was written.
 */
export async function readEnvironment(given: ApplicationFile, name: string): Promise<Environment> {
  const { environments: _environments, $schema: _schema, name: app, ...base } = given;
  const place = `environments.${name}`;
  const patch = patchOf(given, name);
  const fields = merged(base, patch, place) as JsonObject;
  const file = { name: `${app}-${name}`, environmentOf: app, ...fields };
  const written = new Map(valuesIn(patch));
  try {
    const application = readApplication(file);
    await checkSchedules(application);
    const inherited = valuesIn(file)
      .filter(([path, value]) => !isJsonObject(value) && isNoted(path, written))
      .filter(([path]) => !written.has(path))
      .map(([path, value]) => `${path}: ${shown(path, value)}`);
    const shared = sharedNames(application, readApplication(given));
    return { file, application, inherited, shared };
  } catch (cause) {
    const message = messageOf(cause);
    const isInPatch = written.keys().some((path) => isAbout(message, path));
    throw new TypeError(isInPatch ? `${place}.${message}` : `With ${place}, ${message}`, { cause });
  }
}

function isNoted(path: string, written: ReadonlyMap<string, unknown>): boolean {
  const http = DOMAIN_OVERRIDE.exec(path)?.[1];
  return http === undefined ? NOTED_PATH.test(path) : written.has(`${http}.domain`);
}

function shown(path: string, value: unknown): string {
  return CREDENTIAL.test(path) ? "***" : withoutSecrets(JSON.stringify(value));
}

function patchOf(file: ApplicationFile, name: string): JsonObject {
  const { environments = {}, uses = [] } = file;
  const names = Object.keys(environments);
  if (!names.includes(name)) {
    const hint = suggestion(name, names) || `: it has ${names.join(", ") || "none"}`;
    throw new TypeError(`"environments" has no ${JSON.stringify(name)}${hint}`);
  }
  const patch = environments[name] as JsonObject;
  const fixed = UNPATCHED_FIELDS.find((field) => field in patch);
  if (fixed !== undefined) {
    throw new TypeError(
      `environments.${name}.${fixed} cannot be set in an environment, which is deployed as ` +
        `${file.name}-${name}`,
    );
  }
  if (uses.length > 0 && patch["uses"] === undefined) {
    throw new TypeError(
      `environments.${name}.uses is missing: it is never inherited, since it may lead to the ` +
        `data of ${file.name}; repeat ${JSON.stringify(uses)}, name other programs, or give []`,
    );
  }
  return patch;
}

/** Unlike the RFC, it refuses to remove what is absent: a misspelled program would keep running. */
function merged(target: unknown, patch: unknown, place: string): unknown {
  if (!isJsonObject(patch)) return patch;
  const fields = new Map(Object.entries(isJsonObject(target) ? target : {}));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null && !fields.has(name)) {
      const hint = suggestion(name, [...fields.keys()]);
      throw new TypeError(`${place}.${name} is null, but there is no such field to remove${hint}`);
    }
    if (value === null) fields.delete(name);
    else fields.set(name, merged(fields.get(name), value, `${place}.${name}`));
  }
  return Object.fromEntries(fields);
}

/** The fields of nested objects, each with its path. */
function valuesIn(object: JsonObject, prefix = ""): [path: string, value: unknown][] {
  return Object.entries(object).flatMap(([name, value]): [string, unknown][] => [
    [prefix + name, value],
    ...isJsonObject(value) ? valuesIn(value, `${prefix}${name}.`) : [],
  ]);
}

/** Whether an error is about that field, or about one that it lacks. Errors begin with a path. */
function isAbout(message: string, path: string): boolean {
  return message.startsWith(path) && /^(?:[ :[]|\.\w+ is missing)/.test(message.slice(path.length));
}

/**
 * Reads a service's entry in `x-muster`. Fields of `services.json` are validated with that file.
 */
import { isInteger, isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { isAppName } from "../../../hosting/apps/config/mod.ts";
import type { Report } from "./report.ts";
import { entriesOf, fieldOf, itemsOf, objectOf, stringOf } from "./values.ts";

/** The options that the conversion reads. The manual's page on Compose files describes each. */
export type ServiceOptions = Readonly<
  JsonObject & {
    application?: string;
    domain?: string | string[];
    ephemeral?: string[];
    http?: JsonObject;
    listen?: number | false;
    names?: string[];
    once?: boolean;
    publish?: (string | number)[];
    secrets?: string[];
    tcp?: JsonObject;
    uses?: string[];
    volumes?: string[] | Record<string, true | JsonObject>;
  }
>;

/** The options that are copied to the service's program. */
export const PROGRAM_OPTIONS: readonly string[] = [
  "allow",
  "checkRestartMs",
  "cron",
  "drainTimeoutMs",
  "maxMemory",
  "minHealthyMs",
  "on",
  "replace",
  "replicas",
  "singleton",
  "startTimeoutMs",
  "stopTimeoutMs",
  "timeoutMs",
  "timeZone",
  "user",
  "workers",
];

/** The options that are copied to its application. */
export const APPLICATION_OPTIONS: readonly string[] = ["hookTimeoutMs", "standby"];

/** The options of one volume. */
export const VOLUME_OPTIONS: readonly string[] = [
  "backup",
  "backupTimeoutMs",
  "name",
  "perMember",
  "seed",
  "source",
];

/** A name that a secret can have. */
export const SECRET_NAME: RegExp = /^[A-Za-z_]\w{0,127}$/;

const NOT_A_STRING = /^(forward|listen|once|port|replicas|singleton|standby|workers|\w+Ms)$/;
const PUBLISHED = /^(?:(?:([\d.]+):)?(\d+):)?(\d+)$/;

const TYPES: Record<string, { accepts(value: unknown): boolean; expected: string }> = {
  application: { accepts: isAppName, expected: "an application's name, like shop-db" },
  domain: {
    accepts: (value) => isArrayOf(itemsOf(value), /./),
    expected: "a name like shop.example.com, or a list of names",
  },
  ephemeral: { accepts: (value) => isArrayOf(value, /^\//), expected: "a list like [/var/cache]" },
  http: { accepts: isJsonObject, expected: "a mapping like {port: 8080}" },
  listen: {
    accepts: (value) => value === false || isInteger(value, 1, 65_535),
    expected: "a port, or false",
  },
  names: { accepts: (value) => isArrayOf(value, /./), expected: "a list of services" },
  once: { accepts: (value) => typeof value === "boolean", expected: "true or false" },
  publish: {
    accepts: (value) => Array.isArray(value) && isArrayOf(value.map(stringOf), PUBLISHED),
    expected: 'a list of TCP ports, like ["2222:22"]',
  },
  secrets: {
    accepts: (value) => isArrayOf(value, SECRET_NAME),
    expected: "a list of names, like [DATABASE_URL]; muster secret set stores their values",
  },
  tcp: { accepts: isJsonObject, expected: "a mapping like {port: 15432}" },
  uses: { accepts: (value) => isArrayOf(value, /./), expected: "a list like [db/postgres]" },
  volumes: {
    accepts: (value) =>
      isJsonObject(value)
        ? Object.values(value).every((each) => each === true || isJsonObject(each))
        : isArrayOf(value, /./),
    expected: "a list like [./uploads], or a mapping like {data: {backup: false}}",
  },
};

/** Every option of a service. */
export const OPTION_NAMES: readonly string[] = [
  ...Object.keys(TYPES),
  ...PROGRAM_OPTIONS,
  ...APPLICATION_OPTIONS,
];

/** Returns the valid options, and refuses the others. */
export function readOptions(given: unknown, report: Report): ServiceOptions {
  if (!isJsonObject(given ?? {})) report("refused", "x-muster", "expected a mapping, or false");
  const options: JsonObject = {};
  for (const [name, written] of entriesOf(given)) {
    const value = unquoted(name, written);
    const type = fieldOf(TYPES, name);
    if (!OPTION_NAMES.includes(name)) {
      report("refused", `x-muster.${name}`, `unknown option${suggestion(name, OPTION_NAMES)}`);
    } else if (value === null || type?.accepts(value) === false) {
      report("refused", `x-muster.${name}`, `expected ${type?.expected ?? "a value"}`);
    } else options[name] = value;
  }
  for (const volume of volumeOptionsOf(options).values()) checkVolumeOptions(volume, report);
  return options;
}

/** Reads `"80"` and `"true"` as Compose does in its own keys, since a variable gives a string. */
function unquoted(name: string, value: unknown): unknown {
  if (isJsonObject(value) && /^(http|standby|tcp)$/.test(name)) {
    return Object.fromEntries(entriesOf(value).map(([key, each]) => [key, unquoted(key, each)]));
  }
  const isLiteral = typeof value === "string" && /^(true|false|0|[1-9]\d{0,14})$/.test(value);
  return isLiteral && NOT_A_STRING.test(name) ? JSON.parse(value) : value;
}

function checkVolumeOptions(options: JsonObject, report: Report): void {
  const refuse = (text: string) => report("refused", "x-muster.volumes", text);
  for (const [name, value] of entriesOf(options)) {
    if (!VOLUME_OPTIONS.includes(name)) {
      refuse(`unknown option ${name}${suggestion(name, VOLUME_OPTIONS)}`);
    }
    if (name === "name" && !isAppName(value)) refuse("expected a lowercase name, like data");
    if (name === "seed" && typeof value !== "boolean") refuse("seed must be true or false");
  }
}

/** The options of each volume, by its name, directory or target as the user wrote it. */
export function volumeOptionsOf({ volumes }: ServiceOptions): Map<string, JsonObject> {
  if (Array.isArray(volumes)) return new Map(volumes.map((key) => [key, {}]));
  return new Map(entriesOf(volumes).map(([key, options]) => [key, objectOf(options)]));
}

/** The entries of a program's `ports` that `publish` stands for. */
export function publishedPortsOf(
  { publish = [] }: ServiceOptions,
): { listen: number; port: number; bind: string }[] {
  return publish.map((entry) => {
    const [, bind = "0.0.0.0", port, listen] = PUBLISHED.exec(String(entry)) ?? [];
    return { listen: Number(listen), port: Number(port ?? listen), bind };
  });
}

/** Whether the options put the service behind the HTTP proxy. */
export function isWeb({ domain, http }: ServiceOptions): boolean {
  return domain !== undefined || http !== undefined;
}

function isArrayOf(value: unknown, pattern: RegExp): boolean {
  return Array.isArray(value) &&
    value.every((item) => typeof item === "string" && pattern.test(item));
}

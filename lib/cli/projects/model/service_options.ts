/**
 * Reads a service's entry in `x-muster`, a Compose file's section for Muster. Options that are
 * copied into the generated `services.json` are validated later, with that file.
 */
import { isInteger, isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { canForward, isAppName } from "../../../hosting/apps/config/mod.ts";
import type { Report } from "./findings.ts";
import { entriesOf, itemsOf, objectOf, stringOf, stringsOf } from "./json_values.ts";

/** A service's valid options. The manual's page on Compose files describes each. */
export interface ServiceOptions {
  readonly application?: string;
  readonly ephemeral?: readonly string[];
  readonly extensions?: readonly string[];
  readonly ignoreAccessRules?: boolean;
  readonly imageHealthcheck?: boolean;
  readonly listen?: number | false;
  readonly names?: readonly string[];
  readonly once?: boolean;
  readonly replicated?: boolean;
  readonly secrets?: readonly string[];
  readonly uses?: readonly string[];
  /** From `domain` and `http`, either of which puts the service behind the HTTP proxy. */
  readonly site: Site | undefined;
  /** `fields` is the program's `tcp`. */
  readonly tcp: {
    readonly fields: JsonObject;
    readonly bind: string | undefined;
    readonly port: string;
  } | undefined;
  /** The entries of the program's `ports` that `publish` stands for. */
  readonly publish: readonly PublishedPort[] | undefined;
  /** By a volume's name, directory or target, as the user wrote it. */
  readonly volumes: ReadonlyMap<string, VolumeOptions>;
  readonly programFields: Fields<typeof PROGRAM_OPTIONS>;
  readonly applicationFields: Fields<typeof APPLICATION_OPTIONS>;
}

/** Options that are copied to `services.json` as they are, and validated there. */
type Fields<Names extends readonly string[]> = { readonly [Name in Names[number]]?: unknown };

/** How the HTTP proxy serves a service. */
export interface Site {
  /** The program's `http`. */
  readonly fields: JsonObject;
  readonly isHttps: boolean;
  /** Its domains, or else its `hosts`. */
  readonly hosts: readonly string[] | undefined;
  readonly bind: string | undefined;
  readonly port: string | undefined;
  readonly path: string;
  /** The `url` of its `forwardAuth`, which may name another service; otherwise empty. */
  readonly loginUrl: string;
}

interface PublishedPort {
  readonly listen: number;
  readonly port: number;
  readonly bind: string;
}

/** The options of one volume. */
export interface VolumeOptions {
  /** Empty unless the user has chosen one. */
  readonly name: string;
  /** Whether a directory's local files may become the volume's first contents. */
  readonly maySeed: boolean;
  readonly fields: VolumeFields;
}

/** A volume's fields in `services.json`, besides `path`. */
export type VolumeFields = Fields<typeof VOLUME_OPTIONS>;

/** The options that are copied to the service's program. */
const PROGRAM_OPTIONS = [
  "allow",
  "checkRestartMs",
  "cron",
  "drainTimeoutMs",
  "maxMemory",
  "minHealthyMs",
  "on",
  "processOne",
  "replace",
  "replicas",
  "singleton",
  "startTimeoutMs",
  "stopTimeoutMs",
  "timeoutMs",
  "timeZone",
  "user",
  "workers",
] as const;

/** The options that are copied to its application. */
const APPLICATION_OPTIONS = ["hookTimeoutMs", "standby", "users"] as const;

/** Every option of a volume. */
export const VOLUME_OPTIONS = [
  "backup",
  "backupTimeoutMs",
  "name",
  "owner",
  "perMember",
  "seed",
  "source",
] as const;

/** A name that a secret can have. */
export const SECRET_NAME: RegExp = /^[A-Za-z_]\w{0,127}$/;

/** The options, also inside `http`, `standby` and `tcp`, that take a number or a boolean. */
const NOT_A_STRING =
  /^(compress|forward|ignoreAccessRules|imageHealthcheck|listen|once|port|processOne|proxyProtocol|replicas|replicated|singleton|standby|wait|workers|\w+Ms)$/;
/** `[[BIND:]PORT:]LISTEN`. */
const PUBLISHED = /^(?:(?:([\d.]+):)?(\d+):)?(\d+)$/;

interface OptionType {
  accepts(value: unknown): boolean;
  /** Completes the refusal "expected …". */
  readonly expected: string;
}

const BOOLEAN: OptionType = {
  accepts: (value) => typeof value === "boolean",
  expected: "true or false",
};

/** The options that Muster reads itself. A new field of `ServiceOptions` needs a row here. */
const TYPES: Record<string, OptionType> = {
  application: { accepts: isAppName, expected: "an application's name, like shop-db" },
  domain: {
    accepts: (value) => isArrayOf(itemsOf(value), /./),
    expected: "a name like shop.example.com, or a list of names",
  },
  ephemeral: { accepts: (value) => isArrayOf(value, /^\//), expected: "a list like [/var/cache]" },
  extensions: {
    accepts: (value) => isArrayOf(value, /^\w[\w-]{0,62}$/),
    expected: "a list of PostgreSQL extensions, like [vector]",
  },
  http: { accepts: isJsonObject, expected: "a mapping like {port: 8080}" },
  ignoreAccessRules: BOOLEAN,
  imageHealthcheck: BOOLEAN,
  listen: {
    accepts: (value) => value === false || isInteger(value, 1, 65_535),
    expected: "a port, or false",
  },
  names: { accepts: (value) => isArrayOf(value, /./), expected: "a list of services" },
  once: BOOLEAN,
  publish: {
    accepts: (value) => Array.isArray(value) && isArrayOf(value.map(stringOf), PUBLISHED),
    expected: 'a list of TCP ports, like ["2222:22"]',
  },
  replicated: BOOLEAN,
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
} satisfies Record<
  Exclude<keyof ServiceOptions, "site" | `${string}Fields`> | "domain" | "http",
  OptionType
>;

/** Every option of a service. */
export const OPTION_NAMES: readonly string[] = [
  ...Object.keys(TYPES),
  ...PROGRAM_OPTIONS,
  ...APPLICATION_OPTIONS,
];

/** Reads a service's entry in `x-muster`, and refuses the options that are not valid. */
export function parseOptions(entry: unknown, report: Report): ServiceOptions {
  const valid = validOptions(entry, report);
  const { domain, http, tcp, publish, volumes, ...others } = valid;
  const pick = (names: readonly string[]) =>
    Object.fromEntries(Object.entries(valid).filter(([name]) => names.includes(name)));
  return {
    // `TYPES` has checked the options that need no other form.
    ...others,
    site: domain || http ? parseSite(domain, objectOf(http)) : undefined,
    tcp: isJsonObject(tcp) ? parseTcp(tcp) : undefined,
    publish: publish ? stringsOf(publish).map(parsePublishedPort) : undefined,
    volumes: parseVolumes(volumes, report),
    programFields: pick(PROGRAM_OPTIONS),
    applicationFields: pick(APPLICATION_OPTIONS),
  };
}

function validOptions(entry: unknown, report: Report): JsonObject {
  if (!isJsonObject(entry ?? {})) report("refused", "x-muster", "expected a mapping, or false");
  const valid: JsonObject = {};
  for (const [name, written] of entriesOf(entry)) {
    const value = unquoted(name, written);
    const type = TYPES[name];
    if (!OPTION_NAMES.includes(name)) {
      report("refused", `x-muster.${name}`, `unknown option${suggestion(name, OPTION_NAMES)}`);
    } else if (value === null || type?.accepts(value) === false) {
      report("refused", `x-muster.${name}`, `expected ${type?.expected ?? "a value"}`);
    } else valid[name] = value;
  }
  return valid;
}

/** Reads `"80"` and `"true"` as Compose does in its own keys, since a variable gives a string. */
function unquoted(name: string, value: unknown): unknown {
  if (isJsonObject(value) && /^(http|standby|tcp)$/.test(name)) {
    return Object.fromEntries(entriesOf(value).map(([key, each]) => [key, unquoted(key, each)]));
  }
  const isLiteral = typeof value === "string" && /^(true|false|0|[1-9]\d{0,14})$/.test(value);
  return isLiteral && NOT_A_STRING.test(name) ? JSON.parse(value) : value;
}

function parseSite(domain: unknown, http: JsonObject): Site {
  const { bind, port, path, tls } = http;
  const domains = domain ?? http["domain"];
  const hosts = domains ?? http["hosts"];
  return {
    fields: domain === undefined ? { forward: isForwarded(http), ...http } : { domain, ...http },
    isHttps: Boolean(domains || tls),
    hosts: hosts === undefined || hosts === null ? undefined : stringsOf(hosts),
    bind: bind === undefined || bind === null ? undefined : stringOf(bind),
    port: port === undefined ? undefined : stringOf(port),
    path: stringOf(path),
    loginUrl: stringOf(objectOf(http["forwardAuth"])["url"]),
  };
}

function isForwarded(http: JsonObject): boolean {
  try {
    return canForward(http);
  } catch {
    // The application's validation reports the field that has the wrong type.
    return false;
  }
}

function parseTcp(fields: JsonObject): ServiceOptions["tcp"] {
  const { bind, port } = fields;
  return { fields, bind: bind === undefined ? undefined : stringOf(bind), port: stringOf(port) };
}

function parsePublishedPort(entry: string): PublishedPort {
  const [, bind = "0.0.0.0", port, listen] = PUBLISHED.exec(entry) ?? [];
  return { listen: Number(listen), port: Number(port ?? listen), bind };
}

/** `volumes` is an array of keys, or a mapping from keys to `true` or to options. */
function parseVolumes(volumes: unknown, report: Report): Map<string, VolumeOptions> {
  const entries = Array.isArray(volumes) ? volumes.map((key) => [key, true]) : entriesOf(volumes);
  return new Map(entries.map(([key, options]) => [key, parseVolume(objectOf(options), report)]));
}

function parseVolume(options: JsonObject, report: Report): VolumeOptions {
  const refuse = (text: string) => report("refused", "x-muster.volumes", text);
  for (const [name, value] of entriesOf(options)) {
    if (!VOLUME_OPTIONS.some((known) => known === name)) {
      refuse(`unknown option ${name}${suggestion(name, VOLUME_OPTIONS)}`);
    }
    if (name === "name" && !isAppName(value)) refuse("expected a lowercase name, like data");
    if (name === "seed" && typeof value !== "boolean") refuse("seed must be true or false");
  }
  const { name, seed, ...fields } = options;
  return { name: stringOf(name), maySeed: seed !== false, fields };
}

function isArrayOf(value: unknown, pattern: RegExp): boolean {
  return Array.isArray(value) &&
    value.every((item) => typeof item === "string" && pattern.test(item));
}

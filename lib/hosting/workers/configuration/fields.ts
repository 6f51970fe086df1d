/** The table of the fields of `services.json`. Applications extend it at the top level. */
import {
  SERVICE_NAME_CHARACTERS,
  SERVICES_PER_NODE,
  SIZE_PATTERN,
  STOP_SIGNALS,
  withoutSecrets,
} from "../../../base/core/mod.ts";
import type { CacheOptions, ServiceFeatures } from "../../../base/rpc/mod.ts";
import { ROLE_RULES } from "../../../cluster/security/rules/mod.ts";
import type { ForwardAuthOptions, HttpOptions, StaticOptions } from "../../web/mod.ts";
import {
  ALLOWED_RANGES,
  CALLS_PER_WORKER,
  CALLS_QUEUED,
  CHECK_RESTART_MAX_MS,
  CHECK_RESTART_MS,
  CHECK_TIMEOUT_MS,
  COPIED_HEADERS,
  COPY_PORTS,
  DAEMON_STOP_MS,
  HEALTHCHECK_INTERVAL_MAX_MS,
  HEALTHCHECK_INTERVAL_MS,
  HEALTHCHECK_RETRIES,
  HEALTHCHECK_RETRIES_MAX,
  HEALTHCHECK_TIMEOUT_MAX_MS,
  HTTP_IDLE_MAX_MS,
  MIN_HEALTHY_MAX_MS,
  MIN_HEALTHY_MS,
  MOUNTS,
  PHASE_MAX_MS,
  PORTS_PER_PROGRAM,
  PROGRAMS,
  REPLICAS,
  VOLUME_COPIES,
  WEB_CONCURRENCY,
  WEB_START_MS,
  WORKER_LEAST_BYTES,
  WORKER_STOP_MS,
  WORKERS_PER_PROGRAM,
} from "../limits.ts";
import type { ProgramOptions, PublishedPort, TcpOptions } from "../program_options.ts";
import {
  copiedHeaderFault,
  LOGIN_URL_MISTAKES,
  loginUrlFault,
  RANGE_MISTAKES,
} from "./admission_rules.ts";
import {
  BOOLEAN,
  type Field,
  type FieldTable,
  integer,
  milliseconds,
  object,
  oneOf,
  string,
  strings,
  type ValueSchema,
  type ValueType,
} from "./field.ts";
import { fileHeadersFault, siteHeadersFault } from "./header_rules.ts";
import {
  allowFault,
  HOST_MISTAKES,
  isAddressRange,
  isHost,
  memoryBytes,
  PORT_MISTAKES,
  workerRange,
  WORKERS_PATTERN,
} from "./values.ts";

/** `http` as a file describes it. */
export interface HttpEntry extends HttpOptions {
  /** The names of a public HTTPS site. Reading an application replaces it with other fields. */
  readonly domain?: string | readonly string[];
  /** Whether it is meant to have no login, although another program of its site has one. */
  readonly public?: boolean;
}

/** What a mount shows: a file or directory of the release, or a secret as a file. */
export type MountSource = string | SecretMount;

/** A secret as a file. Its mode and owner apply with `"users": "image"`. */
export interface SecretMount {
  /** The secret's name. */
  readonly secret: string;
  /** In octal, like `"0440"`. */
  readonly mode?: string;
  /** Its owner. */
  readonly uid?: number;
  /** Its group. */
  readonly gid?: number;
}

/** A check that runs inside a worker, like Docker's `HEALTHCHECK`. */
export interface HealthcheckEntry {
  /** Whether the image's `HEALTHCHECK` supplies the fields that are absent. */
  readonly fromImage?: true;
  /** A command for the image's shell, or the executable and its arguments. */
  readonly command?: string | readonly string[];
  /** Milliseconds between runs, once one has passed. */
  readonly intervalMs?: number;
  /** Milliseconds after which a run is killed. */
  readonly timeoutMs?: number;
  /** The failures in a row that make a ready worker fail. */
  readonly retries?: number;
}

/** A program as a file describes it. */
export interface ProgramEntry extends Omit<ProgramOptions, "command"> {
  /** A shell command, or the executable and its arguments. */
  command?: string | readonly string[];
  /** In place of `command`: a directory of the release for the proxy to serve. */
  static?: string | StaticOptions;
  /** Makes it a web program. */
  http?: HttpEntry;
  /** Makes it a daemon that listens on `PORT`, behind a private port. */
  tcp?: TcpOptions;
  /** With `image`: the port that it listens on in its own network. */
  listen?: number;
  /**
   * With `image`: the ports of its own network that other programs reach, or that are published.
   */
  ports?: readonly (number | PublishedPort)[];
  /** Its own image, in the form of the application's `image`. */
  image?: string | object;
  /** With `image`: the volumes that it gets, each as `NAME:PATH` or `NAME:PATH:ro`. */
  volumes?: readonly string[];
  /** With `image` or `runtime`: its user, as in a Dockerfile's `USER`. */
  user?: string | number;
  /** With `"users": "image"`: further groups of that user, by name or id. */
  userGroups?: readonly string[];
  /** With `"users": "image"`: the owner and mode of directories outside its volumes, by path. */
  directories?: Readonly<Record<string, { uid?: number; gid?: number; mode?: string }>>;
  /** With `"users": "image"`: its host name. */
  hostname?: string;
  /** With `image`: limits what it can connect to. */
  network?: { readonly names?: readonly string[]; readonly outbound?: boolean };
  /** With `image`: replaces `ENTRYPOINT`, and drops `CMD`. */
  entrypoint?: string | readonly string[];
  /** With `image`: the secrets that replace `${NAME}` in its commands and variables. */
  substitute?: readonly string[];
  /** With `image`: whether `PORT` is set, and `$PORT` replaced. */
  setPort?: boolean;
  /** With `image`: whether the stop signal goes to all its processes at once. */
  stopGroup?: boolean;
  /** With `image`: whether it is process 1 of its sandbox. */
  processOne?: boolean;
  /** With `image`: the permissions that its new files lack, in octal. */
  umask?: string;
  /** With `image`: a check that runs inside each worker. */
  healthcheck?: string | readonly string[] | HealthcheckEntry;
  /** With `image`: what appears, read-only, at each of these paths in the image. */
  mounts?: Readonly<Record<string, MountSource>>;
  /** The tags that a member must have to run it. */
  on?: Readonly<Record<string, string>>;
  /** On how many of those members it runs. */
  replicas?: number;
  /** Whether it gets its application's store for Patroni. */
  etcd?: boolean;
  /** The names of the secrets that it gets. */
  secrets?: readonly string[];
  /** Patterns of the files for which `muster dev` reloads it. */
  watch?: readonly string[];
  /** Makes it a program that runs to completion at these times. */
  cron?: string;
  /** The IANA time zone of `cron`. */
  timeZone?: string;
  /** Makes it a program that runs to completion in each deploy. */
  once?: boolean;
  /** Milliseconds after which a run of `cron` or `once` is stopped. */
  timeoutMs?: number;
}

/** A `services.json` for `--services`. */
export interface ServicesFile {
  /** The programs, by name. */
  programs: Readonly<Record<string, ProgramEntry>>;
  /** The singleton groups, by name. */
  groups?: Readonly<Record<string, { singleton: true }>>;
  /** Variables for all programs. */
  env?: Readonly<Record<string, string>>;
  /** The variables whose values only look like references to others. */
  literalEnv?: readonly string[];
  /** Where an editor finds the JSON Schema. */
  $schema?: string;
}

/** A type with a further test, which fails with the same message as the type. */
function refined<Value>(
  type: ValueType,
  isValid: (value: NonNullable<Value>) => boolean,
): Omit<Field<Value>, "description"> {
  return { ...type, fault: (value) => isValid(value) ? undefined : `expected ${type.expected}` };
}

const WITHOUT_NUL = { type: "string", pattern: "^[^\\u0000]*$" };
/** Every host binds a published port, so an address that only one of them has would not work. */
const PUBLISHED_ADDRESS: ValueType = oneOf("0.0.0.0", "::", "127.0.0.1");

const TIMEOUT = milliseconds(1, PHASE_MAX_MS);
const PEM_FILE = string("the path of a PEM file");

/** A program's or hook's command. An argument may be empty, as in `redis-server --save ""`. */
export const COMMAND: Omit<Field<string | readonly string[]>, "description"> = refined({
  schema: {
    type: ["string", "array"],
    pattern: "^\\s*[^\\s\\u0000][^\\u0000]*$",
    items: WITHOUT_NUL,
    minItems: 1,
  },
  expected: "a shell command, or a program and its arguments as an array of strings",
}, (command) => command[0] !== "");

/** The fields of `healthcheck` as an object. */
export const HEALTHCHECK_FIELDS: FieldTable<HealthcheckEntry> = {
  fromImage: {
    schema: { type: "boolean", enum: [true] },
    expected: "true",
    description: "Takes each absent field from the image's `HEALTHCHECK`, or else from Docker's " +
      "defaults. A string runs in the image's `SHELL`.",
    whenAbsent: "the image's check is ignored",
  },
  command: {
    ...COMMAND,
    description: "Exits with 0 while the worker is healthy; a string runs in the image's `sh`.",
    isRequired: true,
    alternative: "fromImage",
  },
  intervalMs: {
    ...milliseconds(1, HEALTHCHECK_INTERVAL_MAX_MS),
    description: "The pause between runs while the worker is ready.",
    default: HEALTHCHECK_INTERVAL_MS,
  },
  timeoutMs: {
    ...milliseconds(1, HEALTHCHECK_TIMEOUT_MAX_MS),
    description: "The time after which a run is killed, and has failed.",
    default: CHECK_TIMEOUT_MS,
  },
  retries: {
    ...integer(1, HEALTHCHECK_RETRIES_MAX),
    description: "The failures in a row that make a ready worker fail.",
    default: HEALTHCHECK_RETRIES,
  },
};

const ENVIRONMENT = {
  schema: {
    type: "object",
    propertyNames: { pattern: "^[^=\\u0000]+$" },
    additionalProperties: WITHOUT_NUL,
  },
  expected: "an object of strings, one for each variable",
  hiddenValueAdvice: 'write {"NAME": "value"}, with quotes around numbers too',
  default: {},
};

const SECRET_NAME = { pattern: "^[A-Za-z_]\\w{0,127}$" };
const SECRET_ADVICE = "store the value with muster secret set";
const PEM_SECRET = {
  ...string('the name of a secret, like "TLS_KEY"', SECRET_NAME),
  hiddenValueAdvice: SECRET_ADVICE,
  isApplicationOnly: true,
} as const;

/** Not absolute, not the whole release, and without `..`. */
const INSIDE = "^(?![/~]|[./]*$|(.*/)?\\.\\.(/|$))[^\\\\]+$";
/** A path that matches `INSIDE`, or `.` for the whole release. */
const SITE_DIRECTORY = `^\\./?$|${INSIDE}`;
const SITE_FILE = string('a file in that directory, like "index.html"', { pattern: INSIDE });

const STATIC_FIELDS: FieldTable<StaticOptions> = {
  directory: {
    ...string('a directory inside the release, like "dist"', { pattern: SITE_DIRECTORY }),
    description: "The directory to serve; one that `build` creates must be in its `outputs`.",
    isRequired: true,
  },
  fallback: {
    ...SITE_FILE,
    description: "The page for paths without a file, as a single-page application needs.",
  },
  notFound: {
    ...SITE_FILE,
    description: "The page that is sent with a 404.",
    whenAbsent: "`404.html`, if it exists",
  },
  headers: {
    schema: {
      type: "object",
      propertyNames: { pattern: "^/[^*]*$" },
      additionalProperties: {
        type: "object",
        propertyNames: { pattern: "^[A-Za-z][\\w-]*$" },
        additionalProperties: { type: "string", pattern: "^[!-~]([ -~]*[!-~])?$" },
      },
    },
    expected:
      'files or directories without wildcards, each with ASCII headers, like {"/assets/": {"Cache-Control": "max-age=3600"}}',
    description: "Response headers for a file, or with a final slash for all in a directory.",
    fault: (rules) => fileHeadersFault(Object.values(rules).flatMap(Object.keys)),
  },
};

function isHostPattern(host: string): boolean {
  return isHost(host.replace(/^\*\./, ""));
}

/** An array of addresses. Its error names the faulty one, since a long value is cut short. */
function addressRanges(bounds: ValueSchema = {}): Omit<Field<readonly string[]>, "description"> {
  const count = bounds.maxItems ? `${bounds.minItems} to ${bounds.maxItems} ` : "";
  const type = strings(`${count}IP addresses or CIDR ranges, like "10.0.0.0/8"`, bounds);
  const fault = (ranges: readonly string[]) => {
    const wrong = ranges.find((each) => !isAddressRange(each));
    const hint = ranges.length > 1 ? `; check ${withoutSecrets(JSON.stringify(wrong ?? ""))}` : "";
    return wrong && `expected ${type.expected}${hint}`;
  };
  return { ...type, fault, mistakes: RANGE_MISTAKES };
}

const FORWARD_AUTH_FIELDS: FieldTable<ForwardAuthOptions> = {
  url: {
    ...string('a URL like "http://127.0.0.1:9091/api/authz/forward-auth"', {
      pattern: "^https?://[!-~]+$",
    }),
    description: "Gets a GET with the headers of each request, and admits it with a 2xx.",
    fault: loginUrlFault,
    mistakes: LOGIN_URL_MISTAKES,
    isRequired: true,
  },
  copyHeaders: {
    ...strings(`at most ${COPIED_HEADERS} header names, like ["Remote-User"]`, {
      maxItems: COPIED_HEADERS,
      items: { type: "string", pattern: "^[A-Za-z][\\w-]*$" },
    }),
    description: "The headers of that answer that the worker gets. A visitor's own are removed.",
    fault: copiedHeaderFault,
    default: [],
  },
};

const HTTP_FIELDS: FieldTable<HttpEntry> = {
  domain: {
    ...refined<string | readonly string[]>({
      schema: { type: ["string", "array"], items: { type: "string" }, minItems: 1 },
      expected:
        'an ASCII name without a scheme, port or path, like "example.com", or an array of them',
    }, (domain) => [domain].flat().every(isHostPattern)),
    mistakes: HOST_MISTAKES,
    description:
      'Stands for `hosts`, `"port": 443`, `"bind": "0.0.0.0"`, `"tls": "auto"` and `"forward": true`.',
    isApplicationOnly: true,
    isInPlace: true,
  },
  port: {
    ...integer(0, 65_535),
    expected: "a port from 0 to 65535",
    mistakes: PORT_MISTAKES,
    description: "The port that the proxy listens on; 0 picks a free one.",
    isRequired: true,
    alternative: "domain",
    flag: "--web",
    isInPlace: true,
  },
  bind: {
    ...refined<string>(string('an IP address or a host name, like "0.0.0.0"'), isHost),
    description: "The address that the proxy listens on.",
    whenAbsent: "the node's address",
    flag: "--web",
    isInPlace: true,
  },
  hosts: {
    ...refined<readonly string[]>(
      strings('host names without a scheme or port, like "*.example.com"', { minItems: 1 }),
      (hosts) => hosts.every(isHostPattern),
    ),
    mistakes: HOST_MISTAKES,
    description: "The names that the program serves, so that several programs can share a port.",
    whenAbsent: "all that no other program serves",
    flag: "--web-host",
    isInPlace: true,
  },
  path: {
    ...string('a path of letters, digits and - . _ ~ @ without wildcards, like "/api"', {
      pattern: "^(/(?!\\.\\.?(/|$))[\\w.~@-]+)*/?$",
      maxLength: 256,
    }),
    description: "The path prefix that it serves, so that several programs can share a host.",
    default: "/",
    isInPlace: true,
  },
  stripPath: {
    ...BOOLEAN,
    description: "Removes `path` from requests, and names it in `X-Forwarded-Prefix`.",
    default: false,
    isInPlace: true,
  },
  redirectFrom: {
    ...refined<readonly string[]>(
      strings('host names without a scheme, port or wildcard, like "www.example.com"'),
      (hosts) => hosts.every(isHost),
    ),
    mistakes: HOST_MISTAKES,
    description: "Other names, which are redirected to the first of `hosts`.",
    isInPlace: true,
  },
  upstream: {
    ...oneOf("h2c"),
    description: "Speaks HTTP/2 without TLS to the workers, as gRPC needs.",
    whenAbsent: "HTTP/1.1",
  },
  maintenancePage: {
    ...string('an HTML file in the release, like "public/503.html"', { pattern: INSIDE }),
    description: "The page that visitors get during `muster maintenance`.",
    whenAbsent: "a built-in page",
    isApplicationOnly: true,
    isInPlace: true,
  },
  health: {
    ...string('a URL-encoded path, like "/up"', { pattern: "^/[!-~]*$" }),
    description: "A path that answers 2xx when a worker is ready.",
    whenAbsent: "ready when its port accepts",
    flag: "--health",
  },
  tls: {
    schema: { type: ["object", "string"], pattern: "^auto$" },
    expected: 'an object like {"cert": "cert.pem", "key": "key.pem"}, or "auto"',
    description: "Serves HTTPS with two files, which a reload rereads, or two secrets. " +
      'In an application, `"auto"` gets a certificate for each of `hosts`.',
    flag: "--web-cert",
    fields: {
      cert: {
        ...PEM_FILE,
        description: "The certificate and its chain, relative to `cwd`.",
        flag: "--web-cert",
      },
      key: {
        ...PEM_FILE,
        description: "The unencrypted private key, relative to `cwd`.",
        flag: "--web-key",
      },
      certSecret: { ...PEM_SECRET, description: "The secret to use instead of `cert`." },
      keySecret: { ...PEM_SECRET, description: "The secret to use instead of `key`." },
    },
    isInPlace: true,
  },
  basicAuth: {
    ...string('the name of a secret of user:password lines, like "TESTERS"', SECRET_NAME),
    hiddenValueAdvice: SECRET_ADVICE,
    description: "A secret of `user:password` lines. Every request needs one of these logins.",
    whenAbsent: "the site is public",
    isApplicationOnly: true,
    isInPlace: true,
  },
  allowFrom: {
    ...addressRanges({ minItems: 1, maxItems: ALLOWED_RANGES }),
    description: "The addresses of the visitors that it admits. Others get 403.",
    whenAbsent: "all",
    isInPlace: true,
  },
  forwardAuth: {
    ...object('{"url": "http://127.0.0.1:9091/auth", "copyHeaders": ["Remote-User"]}'),
    description: "A login service that must approve each request.",
    fields: FORWARD_AUTH_FIELDS,
    isInPlace: true,
  },
  public: {
    ...BOOLEAN,
    description:
      "Lets it do without `allowFrom`, `basicAuth` and `forwardAuth` on a protected site.",
    default: false,
    isApplicationOnly: true,
    isInPlace: true,
  },
  trustedProxies: {
    ...addressRanges(),
    description: "The peers whose `X-Forwarded-*` headers are kept.",
    flag: "--trusted-proxy",
    isInPlace: true,
  },
  proxyProtocol: {
    ...BOOLEAN,
    description:
      "Takes the visitor's address from the PROXY protocol header of `trustedProxies`, " +
      "for all programs on the port.",
    default: false,
    isInPlace: true,
  },
  compress: {
    ...BOOLEAN,
    description: "Compresses text responses and files with gzip.",
    default: false,
    isInPlace: true,
  },
  headers: {
    schema: {
      type: "object",
      propertyNames: { pattern: "^[A-Za-z][\\w-]*$" },
      additionalProperties: { type: ["string", "null"], pattern: "^[!-~]([ -~]*[!-~])?$" },
    },
    expected: "header names, each with ASCII text without outer spaces, " +
      'or null to remove it, like {"X-Frame-Options": "DENY", "Server": null}',
    description: "Headers to set on every response, or with `null` to remove.",
    fault: siteHeadersFault,
    isInPlace: true,
  },
  assets: {
    schema: {
      type: "object",
      propertyNames: { pattern: "^/([^\\s?#*]+/)?$" },
      additionalProperties: { type: "string", pattern: INSIDE },
    },
    expected:
      'URL prefixes that end in a slash, each with a directory in the release, like {"/assets/": "public/assets"}',
    description: "Serves a file from another release if a worker answers 404 under a prefix.",
    isApplicationOnly: true,
    isInPlace: true,
  },
  accessLog: {
    ...BOOLEAN,
    description: "Adds a line for each request to the program's log, as worker 0.",
    default: false,
    flag: "--access-log",
    isInPlace: true,
  },
  responseTimeoutMs: {
    ...TIMEOUT,
    description: "The time for a worker to begin its response before a 504.",
    default: 60_000,
    isInPlace: true,
  },
  idleTimeoutMs: {
    ...milliseconds(1, HTTP_IDLE_MAX_MS),
    description: "How long a client's connection stays open after its last response.",
    default: 75_000,
    isInPlace: true,
  },
  maxBodyBytes: {
    ...integer(1),
    description: "The largest request body; a larger one gets 413.",
    whenAbsent: "no limit",
    isInPlace: true,
  },
  http2: {
    ...BOOLEAN,
    description: "With `tls`: `false` turns HTTP/2 off, for all programs on the port.",
    default: true,
    isInPlace: true,
  },
  affinity: {
    ...oneOf("address"),
    description: "Sends each client address to one worker, for as long as that worker is ready.",
    whenAbsent: "the least busy worker",
    isInPlace: true,
  },
  forward: {
    ...BOOLEAN,
    description: "Serves it on every member that may vote. `domain` and `standby` turn it on.",
    default: false,
    isApplicationOnly: true,
    isInPlace: true,
  },
  shutdownDelayMs: {
    ...milliseconds(0, PHASE_MAX_MS),
    description: "How long `/.muster/up` fails before a stopping or drained node stops serving.",
    whenAbsent: "7000 if that path is being polled, otherwise 0",
    isInPlace: true,
  },
};

const CACHE_FIELDS: FieldTable<CacheOptions> = {
  ttlMs: {
    ...milliseconds(1),
    description: "How long a reply is reused, counted from the start of its call.",
    isRequired: true,
  },
  key: {
    ...strings('JSON pointers, like "/id"', { items: { type: "string", pattern: "^(/|$)" } }),
    description: "The parts of a request that its reply depends on.",
    whenAbsent: "the whole request",
  },
  on: {
    ...strings("topic patterns"),
    description: "Events that empty this service's cache.",
  },
  shared: {
    ...BOOLEAN,
    description: "Whether callers with different tokens share replies.",
    default: false,
  },
};

/** The fields that configure one service. `readFeatures` checks the syntax of their strings. */
export const FEATURE_FIELDS: FieldTable<ServiceFeatures> = {
  schema: {
    schema: { type: ["object", "boolean"] },
    expected: "a JSON Schema (2020-12)",
    description: "Requests that violate it fail with `BAD_REQUEST` before the handler runs.",
  },
  cache: {
    ...object('{"ttlMs": 60000}'),
    description: "Caches the service's replies; not together with `subscribe`.",
    fields: CACHE_FIELDS,
  },
  subscribe: {
    ...strings("topic patterns, or of objects with a pattern and a group", {
      items: { type: ["string", "object"], minLength: 1 },
    }),
    description: "Calls the service with each matching event, as `{topic, body}`.",
    each: "item",
    fields: {
      pattern: {
        ...string('a topic pattern, like "orders.>"'),
        description: "The events to receive.",
        isRequired: true,
      },
      group: {
        ...string("the name of a subscriber group"),
        description: "Each event goes to only one subscriber in this group.",
      },
    },
  },
};

/** The fields of a program, in the order of error messages and the reference. */
export const PROGRAM_FIELDS: FieldTable<ProgramEntry> = {
  command: {
    ...COMMAND,
    description: "What to run: an array runs without a shell, and a string with `sh -c`. With " +
      "`image`, it is optional and replaces `CMD`, and a string is split into words.",
    isRequired: true,
    alternative: "static",
  },
  static: {
    schema: { type: ["string", "object"], pattern: SITE_DIRECTORY },
    expected: `${STATIC_FIELDS.directory.expected}, or an object with "directory"`,
    description: "In place of `command`: a directory that the proxy serves as a static site.",
    isApplicationOnly: true,
    fields: STATIC_FIELDS,
  },
  services: {
    ...strings(`1 to ${SERVICES_PER_NODE} services`, { maxItems: SERVICES_PER_NODE }),
    description: "The services that it offers; a daemon or web program has none.",
    whenAbsent: "the program's name",
    flag: "NAME",
    fault(services) {
      const twice = services.find((service, at) => services.indexOf(service) !== at);
      return twice && `it names "${twice}" twice`;
    },
  },
  workers: {
    ...refined<number | string>({
      schema: {
        ...integer(1, WORKERS_PER_PROGRAM).schema,
        type: ["integer", "string"],
        pattern: WORKERS_PATTERN.source,
      },
      expected: `a number of processes from 1 to ${WORKERS_PER_PROGRAM}, or a range like "1..4"`,
    }, (workers) => workerRange(workers) !== undefined),
    description: "The processes on each member; a range grows while calls or requests wait.",
    default: 1,
    flag: "--workers",
  },
  concurrency: {
    ...integer(1, CALLS_PER_WORKER),
    description: "Concurrent calls per worker, or for a web program, the requests per worker " +
      "above which a range of `workers` grows; not for a filter or daemon.",
    default: 1,
    defaultFor: { web: WEB_CONCURRENCY },
    flag: "--concurrency",
  },
  queue: {
    ...integer(0, CALLS_QUEUED),
    description: "The calls that may wait for a worker; further calls fail with `OVERLOADED`.",
    default: 256,
    flag: "--queue",
  },
  sendAhead: {
    ...BOOLEAN,
    description: "Lets short calls wait at a busy worker. This is faster, but the waiting calls " +
      "fail too if the worker crashes.",
    default: false,
    flag: "--send-ahead",
  },
  protocol: {
    ...oneOf("messages", "plain", "none"),
    description: "`messages` for a worker, `plain` (`--plain`) for a filter that prints a line " +
      "for each line, and `none` for a daemon that takes no calls.",
    default: "messages",
    defaultFor: { web: "none" },
    flag: "--daemon",
  },
  cwd: {
    ...string("a directory"),
    description: "The working directory; in an application, a relative one stays in the release.",
    whenAbsent: "the node's, or the release's",
    flag: "--cwd",
  },
  env: {
    ...ENVIRONMENT,
    description: "Environment variables, which override `envFile` and the top-level `env`.",
    flag: "--env",
  },
  envFile: {
    ...string("the path of a .env file"),
    description: "A file with more variables, relative to `cwd`, which a reload rereads.",
    flag: "--env-file",
  },
  allow: {
    ...strings(`at most ${ROLE_RULES} rules, like ["consume:mail"]`, { maxItems: ROLE_RULES }),
    description: "Gives the program its node's address and a token with these rights, which " +
      "are those of a role, except `deploy`, `operate` and `admin`.",
    flag: "--allow",
    fault: allowFault,
  },
  maxMemory: {
    ...refined<number | string>({
      schema: {
        type: ["number", "string"],
        minimum: WORKER_LEAST_BYTES,
        pattern: SIZE_PATTERN.source,
      },
      expected: 'a size from 1M, like "300M" or "1.5G", or a number of bytes',
    }, (size) => memoryBytes(size) !== undefined),
    description: "Replaces a worker that, with its children, uses more memory.",
    whenAbsent: "no limit",
    flag: "--max-memory",
  },
  startTimeoutMs: {
    ...TIMEOUT,
    description:
      "The time for a worker to become ready. In an image or on a new volume, the default may be longer.",
    default: 10_000,
    defaultFor: { web: WEB_START_MS },
    flag: "--start-timeout",
  },
  drainTimeoutMs: {
    ...TIMEOUT,
    description: "The time for calls or requests in flight to finish before a worker stops.",
    default: 30_000,
    flag: "--drain-timeout",
  },
  stopTimeoutMs: {
    ...TIMEOUT,
    description: "The time from `stopSignal` to SIGKILL.",
    default: WORKER_STOP_MS,
    defaultFor: { daemon: DAEMON_STOP_MS, web: DAEMON_STOP_MS },
    flag: "--stop-timeout",
  },
  stopSignal: {
    ...oneOf(...STOP_SIGNALS),
    description: "The signal that asks it to stop, such as `SIGINT` for PostgreSQL. An " +
      "application's Celery worker gets `SIGINT` by default.",
    default: "SIGTERM",
  },
  check: {
    ...COMMAND,
    description: "For a daemon: a command that exits with 0 while it is ready.",
    whenAbsent: "with `tcp`, ready when its port accepts",
  },
  checkRestartMs: {
    ...milliseconds(1, CHECK_RESTART_MAX_MS),
    description: "How long a daemon with `check`, `tcp` or `listen`, or a web program with " +
      "`ports`, may fail before a restart. A `healthcheck` causes restarts only if this is set.",
    default: CHECK_RESTART_MS,
  },
  hungAfterMs: {
    ...TIMEOUT,
    description: "The time past an unanswered call's deadline before its worker is killed.",
    default: 30_000,
  },
  http: {
    ...object('{"port": 3000}'),
    mistakes: PORT_MISTAKES,
    description: "Makes it a web program, which serves HTTP on the port in `PORT`, behind a proxy.",
    flag: "--web",
    fields: HTTP_FIELDS,
  },
  tcp: {
    ...object('{"port": 15432}'),
    mistakes: PORT_MISTAKES,
    description: "Makes it a daemon that listens on the port in `PORT`, behind a private port.",
    isApplicationOnly: true,
    fields: {
      port: {
        ...integer(1, 65_535),
        expected: "a port from 1 to 65535",
        mistakes: PORT_MISTAKES,
        description: "The port at which the program is reached on any member, by its own " +
          "application and by applications that have it in `uses`.",
        isRequired: true,
      },
      bind: {
        ...PUBLISHED_ADDRESS,
        description: "With `image`: also publishes the port at this address of every host.",
        whenAbsent: "it is private",
      },
      each: {
        schema: {
          type: "object",
          maxProperties: COPY_PORTS,
          propertyNames: { pattern: "^(?!MUSTER_)([A-Z][A-Z0-9_]{0,31}_)?PORT$" },
          additionalProperties: integer(1, 65_535 - VOLUME_COPIES).schema,
        },
        expected: `an object like {"PORT": 15440, "API_PORT": 15450}, with at most ${COPY_PORTS} ` +
          "names that end in PORT",
        description: "Variables that each get a free port to listen on. The copies reach copy " +
          "N's port at the given port plus N.",
      },
      primary: {
        ...string('a URL like "http://127.0.0.1:$API_PORT/primary"', {
          pattern: "^http://127\\.0\\.0\\.1:\\$(\\w+|\\{\\w+\\})(/[!-~]{0,256})?$",
        }),
        description: "With `copies`: the URL at which a worker answers 200 while it is the " +
          "primary. `port` leads to that worker.",
      },
    },
  },
  minHealthyMs: {
    ...milliseconds(0, MIN_HEALTHY_MAX_MS),
    description: "How long a new version must stay up on a member before it counts as working. " +
      "Without it, a deploy watches for as long as the start took, from 10 s to 2 minutes.",
    default: 0,
    defaultFor: { daemon: MIN_HEALTHY_MS, web: MIN_HEALTHY_MS },
    flag: "--min-healthy",
    isInPlace: true,
  },
  replace: {
    ...oneOf("stop-first", "overlap"),
    description: "Whether the old version stops before the new one starts, or serves until then.",
    whenAbsent: "`stop-first` with a volume and one worker, an `image` or `tcp`",
    flag: "--replace",
  },
  after: {
    ...strings("names of programs"),
    description: "The programs in this file that must be ready before it starts.",
    default: [],
    isInPlace: true,
  },
  singleton: {
    ...BOOLEAN,
    description: "Runs at most one process of it in the cluster, and none without a quorum.",
    whenAbsent: "`true` for an application's scheduler, such as `celery beat`",
  },
  group: {
    ...string("the name of a group"),
    description: "Its singleton group, whose programs run together on one member at a time.",
    flag: "--group",
  },
  fenced: {
    ...BOOLEAN,
    description: "Declares that it refuses to work with a stale `MUSTER_GROUP_TOKEN`, which a " +
      "daemon or web program in a group must do.",
    default: false,
    flag: "--fenced",
  },
  ...FEATURE_FIELDS,
  perService: {
    schema: { type: "object" },
    expected: "an object with a field for each service",
    description: "The `schema`, `cache` and `subscribe` of each service, if it has several.",
    each: "value",
    fields: FEATURE_FIELDS,
  },
  on: {
    schema: { type: "object", additionalProperties: { type: "string" } },
    expected: 'tags with string values, like {"role": "worker"}',
    description: "Runs it only on the members that have all of these tags.",
    default: {},
    isApplicationOnly: true,
    isInPlace: true,
  },
  listen: {
    ...integer(1, 65_535),
    mistakes: PORT_MISTAKES,
    description:
      "With `image`, and `http`, `tcp` or `ports`: the port that it listens on, and its `PORT`.",
    whenAbsent: "with `http` or `tcp`, the image's only `EXPOSE`",
    isApplicationOnly: true,
  },
  ports: {
    schema: {
      type: "array",
      maxItems: PORTS_PER_PROGRAM,
      items: { ...integer(1, 65_535).schema, type: ["integer", "object"] },
    },
    expected: `an array of at most ${PORTS_PER_PROGRAM} ports, like ` +
      '[9090, {"listen": 22, "port": 2222, "bind": "0.0.0.0"}]',
    mistakes: PORT_MISTAKES,
    description: "With `image`: the ports that `names` lead to. An entry that is an object also " +
      "publishes its port.",
    default: [],
    isApplicationOnly: true,
    each: "item",
    fields: {
      listen: {
        ...integer(1, 65_535),
        mistakes: PORT_MISTAKES,
        description: "The port inside the image.",
        isRequired: true,
      },
      port: {
        ...integer(1, 65_535),
        mistakes: PORT_MISTAKES,
        description: "The port that leads to it on every host.",
        isRequired: true,
      },
      bind: {
        ...PUBLISHED_ADDRESS,
        description: "The address at which the hosts listen.",
        isRequired: true,
      },
    },
  },
  image: {
    schema: { type: ["string", "object"] },
    expected: 'a reference like "node:24", or an object with either "archive" or "dockerfile"',
    description: "With `image`: another image to run in, written like the application's.",
    whenAbsent: "the application's",
    isApplicationOnly: true,
  },
  volumes: {
    ...strings(
      `at most ${MOUNTS} of the application's volumes, like ["site:/srv", "conf:/conf:ro"]`,
      {
        items: { type: "string", pattern: "^[^:]+:/[^:]*(:r[ow])?$" },
        maxItems: MOUNTS,
      },
    ),
    description: "With `image`: the only volumes that it gets, each as `NAME:PATH`, or read-only " +
      "as `NAME:PATH:ro`.",
    whenAbsent: "all, at their `path`",
    isApplicationOnly: true,
  },
  user: {
    schema: {
      type: ["string", "integer"],
      pattern: "^[\\w.-]{1,64}(:[\\w.-]{1,64})?$",
      minimum: 0,
      maximum: 2 ** 31 - 1,
    },
    expected: 'a name or an id, like "node" or "1000:1000"',
    description: "With `image` or `runtime`: the user that it runs as, who owns every file.",
    whenAbsent: "chosen from the image, and never root",
    isApplicationOnly: true,
  },
  userGroups: {
    ...strings('at most 64 names or ids of groups, like ["audio", "1001"]', {
      items: { type: "string", pattern: "^[\\w.-]{1,64}$" },
      maxItems: 64,
    }),
    description: 'With `"users": "image"`: further groups of its user.',
    default: [],
    isApplicationOnly: true,
  },
  directories: {
    schema: { type: "object", maxProperties: MOUNTS },
    expected: `an object like {"/run/app": {"uid": 1000}}, with at most ${MOUNTS} paths`,
    description: 'With `"users": "image"`: directories outside its volumes that get an owner or ' +
      "a mode at each start.",
    default: {},
    isApplicationOnly: true,
    each: "value",
    names: { ...string("an absolute path", { pattern: "^/[^\\u0000-\\u001f]+$" }), noun: "path" },
    fields: {
      uid: { ...integer(0, 65_535), description: "Its owner.", whenAbsent: "the image's, or 0" },
      gid: { ...integer(0, 65_535), description: "Its group.", whenAbsent: "the image's, or 0" },
      mode: {
        ...string('octal digits, like "0770"', { pattern: "^[0-7]{3,4}$" }),
        description: "Its permissions.",
        whenAbsent: "the image's, or 1777",
      },
    },
  },
  hostname: {
    schema: { type: "string", pattern: "^\\w[\\w.-]{0,63}$" },
    expected: 'a host name of at most 64 characters, like "mail.example.com"',
    description: 'With `"users": "image"`: the host name that it sees as its own.',
    whenAbsent: "the application's name",
    isApplicationOnly: true,
  },
  network: {
    schema: { type: "object" },
    expected: 'an object like {"names": ["db"], "outbound": false}',
    description: "With `image`: limits what it can connect to.",
    fields: {
      names: {
        ...strings('an array of host names, like ["db"]'),
        description: "The entries of the application's `names` that it gets.",
        whenAbsent: "all",
      },
      outbound: {
        ...BOOLEAN,
        description: "Whether it can connect to more than its names and private ports.",
        default: true,
      },
    },
    isApplicationOnly: true,
  },
  mounts: {
    schema: {
      type: "object",
      maxProperties: MOUNTS,
      additionalProperties: {
        type: ["string", "object"],
        minLength: 1,
        minProperties: 1,
        propertyNames: { enum: ["secret", "mode", "uid", "gid"] },
        additionalProperties: {
          type: ["string", "integer"],
          pattern: `${SECRET_NAME.pattern}|^0?[0-7]{3}$`,
          minimum: 0,
          maximum: 65_535,
        },
      },
    },
    expected: `an object like {"/etc/app.conf": "app.conf"}, with at most ${MOUNTS} paths`,
    hiddenValueAdvice: 'give each a path in the release, or {"secret": NAME}',
    description: 'With `image`: a file, a directory or `{"secret": NAME}` to mount read-only at ' +
      'each of these paths in the image. With `"users": "image"`, a secret can also have a ' +
      '`uid`, a `gid` and a `mode` like `"0440"`.',
    default: {},
    isApplicationOnly: true,
  },
  entrypoint: {
    ...COMMAND,
    schema: { ...COMMAND.schema, minItems: 0 },
    description: "With `image`: replaces `ENTRYPOINT` and drops `CMD`; `[]` clears both.",
    whenAbsent: "the image's",
    isApplicationOnly: true,
  },
  substitute: {
    ...strings('names of secrets, like ["PASSWORD"]', {
      items: { type: "string", ...SECRET_NAME },
    }),
    description: "With `image`: the secrets that replace `${NAME}` in `command`, `entrypoint`, " +
      "`healthcheck` and `env`.",
    default: [],
    hiddenValueAdvice: "set their values with muster secret",
    isApplicationOnly: true,
  },
  setPort: {
    ...BOOLEAN,
    description: "With `image`: whether Muster sets `PORT` and replaces `$PORT`.",
    default: true,
    isApplicationOnly: true,
  },
  stopGroup: {
    ...BOOLEAN,
    description: "With `image`: whether all its processes get the stop signal. With `false`, " +
      "only the first process does, as in Docker.",
    default: true,
    isApplicationOnly: true,
  },
  processOne: {
    ...BOOLEAN,
    description: "With `image`: whether it is process 1, as in Docker without `--init`.",
    whenAbsent: '`true` with `"users": "image"`, or for an init system',
    isApplicationOnly: true,
  },
  umask: {
    ...string('octal digits, like "0027"', { pattern: "^0?[0-7]{3}$" }),
    description: "With `image`: the permissions that its new files lack.",
    default: "0022",
    isApplicationOnly: true,
  },
  healthcheck: {
    ...COMMAND,
    schema: { ...COMMAND.schema, type: ["string", "array", "object"] },
    expected: `${COMMAND.expected}, or an object with "command" or "fromImage"`,
    description: "With `image`: a check that runs inside the worker of a daemon or web program.",
    fields: HEALTHCHECK_FIELDS,
    isApplicationOnly: true,
  },
  replicas: {
    ...integer(1, REPLICAS),
    description: "Runs it on this many of the members that match `on`, and moves a replica whose " +
      "member fails.",
    whenAbsent: "all of them",
    isApplicationOnly: true,
    isInPlace: true,
  },
  etcd: {
    ...BOOLEAN,
    description: "Gives it the application's store for Patroni, at `$MUSTER_ETCD`.",
    default: false,
    isApplicationOnly: true,
  },
  secrets: {
    ...strings('variable names, like ["DATABASE_URL"]', {
      items: { type: "string", pattern: "^[A-Za-z_]\\w*$" },
    }),
    description: "The secrets that it gets as environment variables; `env` must not set them too.",
    default: [],
    isApplicationOnly: true,
    // A value may have been put here by mistake.
    hiddenValueAdvice: "set their values with muster secret",
  },
  watch: {
    ...strings("patterns as in .gitignore"),
    description: "The files whose changes restart it in `muster dev`; a deploy ignores it.",
    whenAbsent: "the source files",
    isApplicationOnly: true,
    isInPlace: true,
  },
  cron: {
    ...string('a cron expression, like "0 3 * * *"'),
    description: "Runs it to completion at these times, on one of its members.",
    whenAbsent: "it runs all the time",
    isApplicationOnly: true,
    isInPlace: true,
  },
  timeZone: {
    ...string('an IANA time zone, like "Europe/Berlin"'),
    description: "The time zone of `cron`.",
    default: "UTC",
    isApplicationOnly: true,
    isInPlace: true,
  },
  once: {
    ...BOOLEAN,
    description: "With `image`: runs it to completion in each deploy, after `migrate`.",
    default: false,
    isApplicationOnly: true,
  },
  timeoutMs: {
    ...milliseconds(1),
    description: "The time after which a run of `cron` or `once` is stopped, and fails.",
    whenAbsent: "no limit; with `once`, `hookTimeoutMs`",
    isApplicationOnly: true,
  },
};

/** The top-level fields that every `services.json` may have. */
export const SERVICES_FIELDS: FieldTable<ServicesFile> = {
  programs: {
    schema: { type: "object", minProperties: 1, maxProperties: PROGRAMS },
    expected: `an object with a field for each program, at least 1 and at most ${PROGRAMS}`,
    description: "The programs to run, by name.",
    isRequired: true,
    each: "value",
    names: {
      ...string(`1 to ${SERVICE_NAME_CHARACTERS} characters without spaces`, {
        maxLength: SERVICE_NAME_CHARACTERS,
        pattern: "^[^\\s\\u0000-\\u001f\\u007f-\\u009f]*$",
      }),
      noun: "program name",
    },
    fields: PROGRAM_FIELDS,
  },
  groups: {
    schema: { type: "object" },
    expected: "an object with a field for each group",
    description: "The singleton groups that programs name in `group`.",
    default: {},
    each: "value",
    fields: {
      singleton: {
        schema: { type: "boolean", enum: [true] },
        expected: 'true (only singleton groups are supported; use "after" to order programs)',
        description: "The group's programs run on the one member that holds its lock.",
        isRequired: true,
      },
    },
  },
  env: {
    ...ENVIRONMENT,
    description: "Environment variables for all programs, and for an application's hooks.",
  },
  literalEnv: {
    ...strings('names of variables, like ["TEMPLATE"]'),
    description: "The variables of any `env` whose values may have text like `${NAME}`.",
    default: [],
  },
  $schema: {
    ...string("the path of a JSON Schema"),
    description: "Where an editor finds the schema of this file; Muster ignores it.",
  },
};

/** The rule for {@linkcode workerRange}, for error messages. */
export const WORKERS_RULE: string = `expected ${PROGRAM_FIELDS.workers.expected}`;

/** A service's settings, each in one form, whichever of Docker's syntaxes the file has used. */
import { isJsonObject, isLoopback, type JsonObject } from "../../../base/core/mod.ts";
import type { ImageCheck } from "../../../hosting/apps/protocol/mod.ts";
import { entriesOf, fieldOf, itemsOf, objectOf, stringOf, stringsOf } from "./json_values.ts";
import { RANGE_PORTS } from "./limits.ts";
import { type Mounts, octalMode, parseMounts } from "./mounts.ts";

/** The keys that are converted. Unless a field says otherwise, an absent key is empty or 0. */
export interface ServiceSettings extends Mounts {
  readonly image: string;
  readonly build: Build | undefined;
  /** Even an empty array replaces the image's. */
  readonly entrypoint: readonly string[] | undefined;
  readonly command: readonly string[];
  /** Sorted by name. */
  readonly environment: ReadonlyMap<string, string>;
  readonly workingDir: string;
  readonly user: string;
  readonly groupAdd: readonly string[];
  /** Four octal digits. */
  readonly umask: string | undefined;
  readonly hasInit: boolean;
  /** `tty` or `stdin_open`. */
  readonly isInteractive: boolean;
  readonly stopSignal: string;
  readonly stopGraceMs: number;
  readonly healthcheck: Healthcheck;
  /** `deploy.restart_policy.condition`, or else `restart`. */
  readonly restart: string;
  readonly deployMode: string;
  /** `deploy.replicas`, or else `scale`, or else 1. */
  readonly replicas: number;
  /** `deploy.resources.limits.memory`, or else `mem_limit`. */
  readonly memoryBytes: number;
  /** By the name of the other service. */
  readonly dependsOn: ReadonlyMap<string, Dependency>;
  readonly containerName: string;
  readonly hostname: string;
  /** Empty with `network_mode: none`. */
  readonly networks: readonly Network[];
  /** In lowercase. */
  readonly links: readonly { readonly service: string; readonly alias: string }[];
  /** The names in `extra_hosts`, in lowercase. */
  readonly extraHosts: readonly string[];
  readonly dns: readonly string[];
  /** `labels` and `deploy.labels`. They may contain password hashes. */
  readonly labels: ReadonlyMap<string, string>;
  /** The container's side of `ports`, with the host's address if the file gives one. */
  readonly ports: readonly (PortEntry & { readonly hostIp: string })[];
  readonly expose: readonly PortEntry[];
}

/** How to build a service's image. */
export interface Build {
  /** A directory or a URL. */
  readonly context: string;
  /** Relative to `context`. */
  readonly dockerfile: string;
  readonly target: string;
  readonly tags: readonly string[];
  readonly args: ReadonlyMap<string, string>;
}

/** A health check, as far as the file sets it. */
interface Healthcheck {
  /** Starts with `CMD` or `CMD-SHELL`. Empty if the file has no test, or disables it. */
  readonly test: readonly string[];
  /** Whether the file turns off the image's `HEALTHCHECK` too. */
  readonly isDisabled: boolean;
  /** The values that the file sets. */
  readonly timing: Pick<ImageCheck, "intervalMs" | "timeoutMs" | "startPeriodMs" | "retries">;
}

interface Dependency {
  readonly condition: string;
  readonly isRequired: boolean;
}

interface Network {
  /** Its name in Docker, which several keys of the top-level `networks` may share. */
  readonly name: string;
  readonly isInternal: boolean;
  /** Whether the service's own name resolves on it. */
  readonly hasServiceName: boolean;
  readonly aliases: readonly string[];
  readonly ipv4Address: string;
}

/** A port, or a range of ports. */
interface PortEntry {
  /** Like `80`, `53/udp` or `8000-8010/tcp`. */
  readonly label: string;
  readonly isTcp: boolean;
  readonly numbers: readonly number[];
}

/** Docker's own network, on which only `links` resolve. */
export const DOCKER_BRIDGE = "bridge";

/** The addresses of a LAN or a VPN. */
const PRIVATE_ADDRESS =
  /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.|f[cd]\w\w:)/i;

const UNIT_MS = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** Reads an entry of `services`. `project` declares the volumes and networks that it names. */
export function parseSettings(service: JsonObject, project: JsonObject): ServiceSettings {
  const { build, entrypoint, umask } = service;
  const deploy = objectOf(service["deploy"]);
  const limits = objectOf(objectOf(deploy["resources"])["limits"]);
  return {
    image: stringOf(service["image"]),
    build: build ? parseBuild(objectOf(build)) : undefined,
    entrypoint: Array.isArray(entrypoint) ? stringsOf(entrypoint) : undefined,
    command: stringsOf(service["command"]),
    environment: parseVariables(service["environment"]),
    workingDir: stringOf(service["working_dir"]),
    user: stringOf(service["user"]).replace(/:$/, ""),
    groupAdd: stringsOf(service["group_add"]),
    umask: stringOf(umask) === "" ? undefined : octalMode(umask),
    hasInit: service["init"] === true,
    isInteractive: Boolean(service["tty"] || service["stdin_open"]),
    stopSignal: stringOf(service["stop_signal"]),
    stopGraceMs: durationMs(service["stop_grace_period"]),
    healthcheck: parseHealthcheck(objectOf(service["healthcheck"])),
    restart: stringOf(objectOf(deploy["restart_policy"])["condition"] ?? service["restart"]),
    deployMode: stringOf(deploy["mode"]),
    replicas: Number(stringOf(deploy["replicas"] ?? service["scale"] ?? 1)),
    memoryBytes: Number(stringOf(limits["memory"] ?? service["mem_limit"])),
    dependsOn: parseDependencies(service["depends_on"]),
    containerName: stringOf(service["container_name"]),
    hostname: stringOf(service["hostname"]),
    networks: parseNetworks(service, project),
    links: stringsOf(service["links"]).map((link) => {
      const [name = "", alias = name] = link.toLowerCase().split(":");
      return { service: name, alias };
    }),
    extraHosts: parseExtraHosts(service["extra_hosts"]),
    dns: stringsOf(service["dns"]),
    labels: new Map([...parseVariables(deploy["labels"]), ...parseVariables(service["labels"])]),
    ports: itemsOf(service["ports"]).map(objectOf).map((entry) => ({
      ...parsePort(`${stringOf(entry["target"])}/${stringOf(entry["protocol"]) || "tcp"}`),
      hostIp: stringOf(entry["host_ip"]),
    })),
    expose: stringsOf(service["expose"]).map(parsePort),
    ...parseMounts(service, project),
  };
}

/** Whether a port at this address is only for the host itself, or for a private network. */
export function isRestrictedAddress(address: string): boolean {
  return isLoopback(address) || PRIVATE_ADDRESS.test(address);
}

function parseBuild({ context, dockerfile, target, tags, args }: JsonObject): Build {
  return {
    context: stringOf(context),
    dockerfile: stringOf(dockerfile) || "Dockerfile",
    target: stringOf(target),
    tags: stringsOf(tags),
    args: parseVariables(args),
  };
}

/** The parser gives `null` for a name that has no value anywhere. */
function parseVariables(variables: unknown): Map<string, string> {
  const entries = entriesOf(variables).filter(([, value]) => value !== null);
  return new Map(entries.map(([name, value]) => [name, stringOf(value)]));
}

function parseHealthcheck(check: JsonObject): Healthcheck {
  const { test, disable } = check;
  const words = stringsOf(test);
  const isDisabled = Boolean(disable) || words[0] === "NONE";
  const timing = Object.entries({
    intervalMs: durationMs(check["interval"]),
    timeoutMs: durationMs(check["timeout"]),
    startPeriodMs: durationMs(check["start_period"]),
    retries: Number(stringOf(check["retries"])),
  });
  return {
    test: isDisabled || !words[1] ? [] : words,
    isDisabled,
    timing: Object.fromEntries(timing.filter(([, value]) => value)),
  };
}

function parseDependencies(dependsOn: unknown): Map<string, Dependency> {
  return new Map(
    entriesOf(dependsOn).map(([name, entry]) => {
      const { condition, required } = objectOf(entry);
      const isRequired = required !== false;
      return [name, { condition: stringOf(condition) || "service_started", isRequired }];
    }),
  );
}

function parseNetworks(service: JsonObject, project: JsonObject): Network[] {
  const mode = stringOf(service["network_mode"]).replace(/^default$/, DOCKER_BRIDGE);
  if (mode === "none") return [];
  const declared = (key: string) => objectOf(fieldOf(project["networks"], key));
  const nameOf = (key: string) =>
    stringOf(declared(key)["name"]) ||
    (declared(key)["external"] ? key : `${project["name"]}_${key}`);
  const networkOf = (name: string, entry?: unknown) => ({
    name,
    isInternal: entriesOf(project["networks"])
      .some(([key]) => nameOf(key) === name && stringOf(declared(key)["internal"]) === "true"),
    hasServiceName: stringOf(objectOf(entry)["use_service_name_alias"]) !== "false",
    aliases: stringsOf(objectOf(entry)["aliases"]),
    ipv4Address: stringOf(objectOf(entry)["ipv4_address"]),
  });
  const listed = entriesOf(service["networks"]);
  if (listed.length === 0) return [networkOf(mode || nameOf("default"))];
  return listed.map(([key, entry]) => networkOf(nameOf(key), entry));
}

/** Depending on its version, the parser gives an object, or an array of `NAME=ADDRESS`. */
function parseExtraHosts(hosts: unknown): string[] {
  const entries = isJsonObject(hosts) ? Object.keys(hosts) : stringsOf(hosts);
  return entries.map((entry) => entry.toLowerCase().split(/[=:]/)[0] ?? "");
}

function parsePort(label: string): PortEntry {
  const [first = 0, last = first] = label.split("-").map((each) => parseInt(each));
  const length = Math.min(last - first + 1, RANGE_PORTS);
  const numbers = Array.from({ length }, (_, at) => first + at);
  return { label, isTcp: !/\/(?!tcp$)/i.test(label), numbers };
}

/** A duration like `1m30s`, or a number of nanoseconds, in milliseconds; 0 if it is absent. */
function durationMs(value: unknown): number {
  const text = typeof value === "number" ? `${value}ns` : stringOf(value);
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)([nuµm]?s|m|h)/g)]
    .map(([, count, unit]) => Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS]);
  return Math.ceil(parts.reduce((sum, part) => sum + part, 0));
}

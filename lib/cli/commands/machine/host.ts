import { isIP } from "node:net";
import { DEFAULT_PORT, isWildcard, type Millis } from "../../../base/core/mod.ts";
import { type Architecture, architectureOf } from "../../package/mod.ts";
import { recordedDestinations } from "../../ssh/mod.ts";
import type { Report } from "./step_protocol.ts";

/** SSH destinations, by member address. */
export type Destinations = Record<string, string>;

/** An IP address of a host. */
export interface HostAddress {
  readonly ip: string;
  /** Its network interface; empty on a host without `ip`. */
  readonly device: string;
}

/** A host as the step `inspect` found it. A string is empty for what the host does not have. */
export interface Host {
  readonly destination: string;
  /** The same for all destinations of one machine, until it restarts. */
  readonly id: string;
  readonly hostname: string;
  /** As `uname -sm` prints it. */
  readonly platform: string;
  /** `undefined` if there is no package for the platform. */
  readonly architecture: Architecture | undefined;
  readonly hasGlibc: boolean;
  readonly hasSystemd: boolean;
  readonly hasApt: boolean;
  readonly missingTools: readonly string[];
  /** Whether users may create user namespaces, or that AppArmor is what forbids it. */
  readonly namespaces: "allowed" | "forbidden" | "apparmor";
  /** Whether AppArmor restricts them, if only for images, and the host can load our profile. */
  readonly getsProfile: boolean;
  /** Whether that profile is installed. */
  readonly hasProfile: boolean;
  /** The firewall that runs on it, if that is `ufw` or `firewalld`. */
  readonly firewall: string;
  /** How far its clock is at least ahead of ours; negative if it is behind. */
  readonly skewMs: Millis;
  readonly freeMebibytes: number;
  readonly addresses: readonly HostAddress[];
  /** The path of its data directory. */
  readonly data: string;
  /** The node's ID in that directory. */
  readonly node: string;
  /** The cluster's ID in that directory. */
  readonly cluster: string;
  /** Whether that directory has files besides `volumes`, but no record of whose they are. */
  readonly isOccupied: boolean;
  /** Whether `machine remove` has removed that node. */
  readonly isRemoved: boolean;
  readonly hasAdminToken: boolean;
  /** Whether the unit is running, or about to. */
  readonly isActive: boolean;
  /** The unit's `ExecStart`. */
  readonly command: string;
  /** Some variables of `muster.env`, without `MUSTER_`. */
  readonly settings: Readonly<Record<string, string>>;
  /** The build that `/usr/local/bin/muster` links to. */
  readonly build: string;
  /** The path of the running node's executable. */
  readonly executable: string;
  /** The unpacked builds. */
  readonly builds: readonly string[];
  /** An unfinished upgrade: `started` once the new build has run, and otherwise `cut`. */
  upgrade: string;
  /** If `machine init` prepared it: the ID of that run, the first node's name, and any `--from`. */
  readonly founder: string;
  /** If its cluster was restored here: the flags of that `init`, and the `RestorePlan` as JSON. */
  readonly restored: { readonly flags: string; readonly plan: string } | undefined;
  /** Its copy of the cluster's list of system packages. */
  readonly packages: readonly string[];
  /** Which of the `SERVERS` of `steps/packages.sh` are enabled. */
  readonly servers: readonly string[];
  /** Whether an installation of system packages was interrupted. */
  readonly isInstalling: boolean;
  /** Its copy of the members' destinations. */
  readonly machines: Destinations;
}

/** Reads the report of `inspect`, which ran between two times of our wall clock. */
export function readHost(destination: string, report: Report, from: Millis, to: Millis): Host {
  const text = (key: string) => report(key)[0] ?? "";
  const has = (key: string) => report(key).length > 0;
  const time = has("time") ? Number(text("time")) * 1000 : to;
  const [restored, flags = "", ...plan] = report("restored");
  return {
    destination,
    id: text("id"),
    hostname: text("hostname"),
    platform: `${text("system")} ${text("machine")}`,
    architecture: text("system") === "Linux" ? architectureOf(text("machine")) : undefined,
    hasGlibc: has("glibc"),
    hasSystemd: has("systemd"),
    hasApt: has("apt"),
    missingTools: report("lacks"),
    namespaces: has("isolates") ? "allowed" : has("apparmor") ? "apparmor" : "forbidden",
    getsProfile: has("apparmor") && has("parser"),
    hasProfile: has("profile"),
    firewall: text("firewall"),
    skewMs: time - Math.min(Math.max(time, from), to),
    freeMebibytes: has("free") ? Math.floor(Number(text("free")) / 1024) : Infinity,
    addresses: readAddresses(report),
    data: text("data"),
    node: text("node"),
    cluster: text("cluster"),
    isOccupied: has("occupied"),
    isRemoved: text("node") !== "" && text("removed") === text("node"),
    hasAdminToken: has("admin"),
    isActive: text("state").startsWith("activ"),
    command: text("command"),
    settings: Object.fromEntries(report("setting").flatMap(readSetting)),
    build: /^\/usr\/lib\/muster\/([^/]+)\/bin\/muster$/.exec(text("link"))?.[1] ?? "",
    executable: text("executable"),
    builds: report("build"),
    upgrade: text("upgrade"),
    founder: text("founder"),
    restored: restored === text("cluster") ? { flags, plan: plan.join("") } : undefined,
    packages: report("package").filter(isPackageName),
    servers: report("server"),
    isInstalling: has("installing"),
    machines: recordedDestinations(report("machines").join("")),
  };
}

/** Whether a host needs no restart for a build. A link that was changed by hand is not enough. */
export function hasBuild(host: Host, build: string): boolean {
  const isStale = host.executable !== "" && !host.executable.includes(`/${build}/`);
  return host.build === build && host.upgrade !== "cut" && !isStale;
}

/** Whether apt takes this for a name: to it, a final `-` means "remove". */
export function isPackageName(name: string): boolean {
  return /^[a-z0-9][\w+.-]{0,127}$/i.test(name) && !/(-|\.deb)$/.test(name);
}

/** Whether a tag's characters mean nothing to systemd, which splits `MUSTER_FLAGS` into words. */
export function isPlainTag(tag: string): boolean {
  return /^[\p{L}\p{N}_.,:/@+=-]+$/u.test(tag);
}

/** The value of a node's flag, from the unit's command or `muster.env`. */
export function flagOf({ command, settings }: Host, flag: string): string | undefined {
  const words = `${command} ${settings["FLAGS"] ?? ""}`;
  return new RegExp(` --${flag}[= ]([\\w.:[\\]-]+)`).exec(words)?.[1] ??
    settings[flag.toUpperCase().replaceAll("-", "_")];
}

/** Where the host itself can reach its node. */
export function localAddress(host: Host): { host: string; port: number } {
  const bound = flagOf(host, "host")?.replace(/^\[(.*)\]$/, "$1");
  const port = Number(flagOf(host, "myport") ?? DEFAULT_PORT);
  return { host: bound === undefined || isWildcard(bound) ? "127.0.0.1" : bound, port };
}

/** The host name or address in a destination. */
export function hostPart(destination: string): string {
  return destination.replace(/^ssh:\/\/(.*?)(:\d+)?$/, "$1").replace(/^.*@|[[\]]/g, "");
}

/** Reads the lines of `ip -o addr`, or on a host without `ip`, the addresses of `hostname -I`. */
function readAddresses(report: Report): HostAddress[] {
  const lasting = report("ip").filter((line) => !/ (temporary|deprecated)/.test(line));
  // A line starts like "2: eth0    inet 10.7.0.1/24".
  const withDevice = lasting.map((line) => line.split(/[\s/]+/))
    .map(([_index, device = "", _family, ip = ""]) => ({ ip, device }));
  const withoutDevice = report("address").map((ip) => ({ ip, device: "" }));
  return [...withDevice, ...withoutDevice].filter(({ ip }) => isIP(ip) !== 0);
}

function readSetting(line: string): [string, string][] {
  const [, name, , value] = /^MUSTER_(\w+)=\s*(["']?)(.*?)\2\s*$/.exec(line) ?? [];
  return name && value ? [[name, value]] : [];
}

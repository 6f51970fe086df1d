import { ClusterError } from "../../../base/core/mod.ts";
import { type Architecture, obtainPackage, type ServerPackage } from "../../package/mod.ts";
import { UsageError } from "../../exit_code.ts";
import { about, failure, profileProblems, refuse } from "./checks.ts";
import type { Host } from "./host.ts";
import { SYSTEM_PACKAGES } from "./limits.ts";
import { refuseOldPatroni } from "./patroni.ts";
import { inParallel, type Session } from "./session.ts";

/** The system packages that only some features need, and which features those are. */
const OPTIONAL_TOOLS: Readonly<Record<string, string>> = {
  rsync: 'applications with a "standby", and moves of volumes',
  restic: "backups",
  "openssh-client": "backups over SFTP",
  "ca-certificates": "images from a registry",
  skopeo: "images from a registry",
  iproute2: 'applications with an "image"',
  passt: 'applications with an "image"',
  nftables: 'the ports of workers, Compose files and applications with "names"',
};

/** The packages that count as installed if a host has their program, whatever has provided it. */
const PROGRAMS: ReadonlyMap<string, string> = new Map([
  ["bubblewrap", "bwrap"],
  ["iproute2", "ip"],
  ["nftables", "nft"],
  ["openssh-client", "ssh"],
  ["passt", "pasta"],
  ["restic", "restic"],
  ["rsync", "rsync"],
  ["skopeo", "skopeo"],
]);

/** The steps that raise limits of the kernel, and what happens without each. */
const KERNEL_LIMITS: Readonly<Record<string, string>> = {
  pipes: "with several images, large transfers may be slower",
  inotify: "the standby of a volume with many directories or changes may fail",
};

/** The steps that give the node its user namespaces, in order, and what happens without each. */
const NAMESPACE_STEPS: Readonly<Record<string, string>> = {
  apparmor:
    "Without the profile, AppArmor keeps the node from running images, or even from starting",
  user_pool: "Without the user pool, the host runs everything except applications with " +
    '"users": "image"',
};

/** What a host is to get. */
export interface Software {
  readonly host: Host;
  readonly muster: ServerPackage;
  /** The system packages that it lacks. */
  readonly missing: readonly string[];
  /** The packages' own servers that stay enabled, because the cluster's other hosts run them. */
  readonly servers?: readonly string[];
  /** Set once this run has unpacked the build. */
  isUploaded?: true;
}

/** The cluster's list of system packages, after `--install` and `--forget`. */
export function packageList({ args }: Session, stored: readonly string[] = []): string[] {
  const names = [...new Set([...stored, ...args.texts("install")])]
    .filter((name) => !args.texts("forget").includes(name));
  if (names.length <= SYSTEM_PACKAGES) return names.sort();
  throw new UsageError(`A cluster lists at most ${SYSTEM_PACKAGES} system packages`);
}

/** Finds what the hosts lack, and gets Muster's package for each. It changes no host. */
export async function planSoftware(
  session: Session,
  hosts: readonly Host[],
  packages: readonly string[],
): Promise<Software[]> {
  const lacks = await missingPackages(session, hosts, packages);
  const files = session.args.rawTexts("package");
  const built = new Map<Architecture, ServerPackage>();
  const software: Software[] = [];
  for (const [host, missing] of lacks) {
    const architecture = host.architecture as Architecture;
    const muster = built.get(architecture) ??
      await obtainPackage(architecture, { files, onProgress: (text) => session.say(text) });
    built.set(architecture, muster);
    software.push({ host, muster, missing });
  }
  refuse(software.flatMap(({ host, muster }) => profileProblems(host, muster.version)));
  return software;
}

/** The packages that each host lacks. Throws if one of them cannot install them. */
export async function missingPackages(
  session: Session,
  hosts: readonly Host[],
  packages: readonly string[],
): Promise<Map<Host, string[]>> {
  const lacks = await inParallel(
    hosts,
    async (host): Promise<[Host, string[]]> => [host, await missingOn(session, host, packages)],
  );
  refuse(lacks.flatMap(([host, missing]) =>
    about(
      host,
      missing.length > 0 && !host.hasApt && `it has no apt: install ${missing.join(", ")} yourself`,
    )
  ));
  if (packages.includes("patroni")) {
    // A Patroni that a member has already must not block an upgrade of Muster.
    const isNamed = session.args.texts("install").includes("patroni");
    const checked = lacks
      .filter(([host, missing]) => isNamed || host.cluster === "" || missing.includes("patroni"));
    await refuseOldPatroni(session, checked.map(([host]) => host));
  }
  return new Map(lacks);
}

/** Installs the system packages, the tools of optional features, and the build. */
export async function installSoftware(
  session: Session,
  software: Software,
  needsBuild = true,
): Promise<void> {
  const { host, missing, servers = [] } = software;
  const enabled = session.args.texts("enable");
  await session.step(host, "needrestart");
  if (missing.length > 0 || host.isInstalling) {
    await installPackages(session, host, missing, servers);
  }
  if (enabled.length > 0) {
    session.say(`enabling ${enabled.join(", ")}`, host);
    await session.step(host, "enable", enabled);
  }
  await installOptionalTools(session, host);
  await raiseKernelLimits(session, host);
  await warnOfOldPasta(session, host);
  if (needsBuild) await uploadBuild(session, software);
}

/**
 * Installs system packages, and disables the servers that they add, except the `inherited` ones.
 */
export async function installPackages(
  session: Session,
  host: Host,
  names: readonly string[],
  inherited: readonly string[] = [],
): Promise<void> {
  session.say(names[0] ? `installing ${names.join(", ")}` : "finishing an installation", host);
  const kept = [...inherited, ...session.args.texts("enable")];
  const report = await session.step(host, "install", [kept.join(" "), ...names]);
  const disabled = [...new Set(report("disabled"))].join(", ");
  if (disabled !== "") {
    session.say(
      `disabled the packages' own servers, which Muster does not use: ${disabled}. If you need ` +
        "one, run muster machine upgrade --enable SERVER",
      host,
    );
  }
  const services = report("service").join(", ");
  if (services !== "") session.say(`these new services run outside Muster: ${services}`, host);
}

/**
 * Gives the packages of `--install` to the hosts that are members already, which restarts nothing.
 *
 * @param areAll whether no member's host is missing from `hosts`.
 */
export async function installOnMembers(
  session: Session,
  hosts: readonly Host[],
  areAll: boolean,
): Promise<void> {
  const names = packageList(session);
  if (names.length === 0) return;
  await inParallel(hosts, async (host) => {
    const missing = await missingOn(session, host, names);
    if (missing.length === 0 && !host.isInstalling) return;
    if (host.hasApt) await installPackages(session, host, missing);
    else session.warn(`${host.destination}: it has no apt: install ${missing.join(", ")} yourself`);
  });
  if (areAll) return;
  session.say(`The skipped hosts get ${names.join(", ")} with the next muster machine upgrade`);
}

/** The servers that all of these hosts run. Applications may expect them on a new host too. */
export function serversOnAll(
  hosts: readonly { readonly servers?: readonly string[] }[],
): string[] {
  const [first = [], ...others] = hosts.flatMap(({ servers }) => servers ? [servers] : []);
  return first.filter((name) => others.every((servers) => servers.includes(name)));
}

/** Unpacks the build beside any that is running, unless the host has it. */
export async function uploadBuild(session: Session, software: Software): Promise<void> {
  const { host, muster } = software;
  // Committing an interrupted upgrade has deleted other builds since the inspection.
  const builds = host.upgrade === "started" ? [host.build] : host.builds;
  if (software.isUploaded || builds.includes(muster.build)) return;
  session.say(`uploading Muster ${muster.build}`, host);
  await session.step(host, "unpack", [muster.build, muster.sha256], muster.bytes);
  software.isUploaded = true;
}

/**
 * Gives a configured host the user pool of `build`, and its AppArmor profile if the host needs one.
 * A failure only warns, unless a new node could not start.
 *
 * @returns whether the running node needs a restart to use them.
 */
export async function setUpNamespaces(
  session: Session,
  host: Host,
  build: string,
): Promise<boolean> {
  let needsRestart = false;
  for (const [step, consequence] of Object.entries(NAMESPACE_STEPS)) {
    if (step === "apparmor" && !host.getsProfile) continue;
    try {
      const report = await session.step(host, step, [build]);
      needsRestart ||= report("restart").length > 0;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== "FAILED") throw error;
      if (step === "apparmor" && host.namespaces === "apparmor" && host.cluster === "") {
        const advice = "The node cannot start without the profile. After a fix, repeat the command";
        throw failure(`${error.message}. ${advice}`);
      }
      session.warn(`${error.message}. ${consequence}. After a fix, run muster machine upgrade`);
    }
  }
  return needsRestart;
}

async function missingOn(
  session: Session,
  host: Host,
  names: readonly string[],
): Promise<string[]> {
  const pairs = names.flatMap((name) => [name, PROGRAMS.get(name) ?? ""]);
  return (await session.step(host, "missing", pairs))("missing");
}

/** A node runs without these, so a distribution that lacks them only causes a warning. */
async function installOptionalTools(session: Session, host: Host): Promise<void> {
  for (const name of await missingOn(session, host, Object.keys(OPTIONAL_TOOLS))) {
    const warn = (reason: string) =>
      session.warn(`${reason}: for ${OPTIONAL_TOOLS[name]}, install ${name} yourself`);
    try {
      if (host.hasApt) await installPackages(session, host, [name]);
      else warn(`${host.destination}: it has no apt`);
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== "FAILED") throw error;
      warn(error.message);
    }
  }
}

/** A pasta from before October 2024 can hold back the end of a large transfer. */
async function warnOfOldPasta(session: Session, host: Host): Promise<void> {
  const report = await session.step(host, "pasta");
  const date = /git(\d{8})/.exec(String(report("version")))?.[1];
  if (date === undefined || date >= "20241001") return;
  session.warn(
    `${host.destination}: its passt can stall large transfers to and from an "image": ` +
      "if you deploy one, use a passt from 2025 or later, as in Debian 13",
  );
}

/** A host that is itself a container may not, and works without them. */
async function raiseKernelLimits(session: Session, host: Host): Promise<void> {
  for (const [step, consequence] of Object.entries(KERNEL_LIMITS)) {
    await session.step(host, step).catch((error) => {
      if (!(error instanceof ClusterError) || error.code !== "FAILED") throw error;
      session.warn(`${error.message}: ${consequence}`);
    });
  }
}

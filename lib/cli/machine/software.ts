import { type Architecture, obtainPackage, type ServerPackage } from "../package/mod.ts";
import { UsageError } from "../exit_code.ts";
import { about, refuse } from "./checks.ts";
import type { Host } from "./host.ts";
import { SYSTEM_PACKAGES } from "./limits.ts";
import { inParallel, type Session } from "./session.ts";

/** What a host is to get. */
export interface Software {
  readonly host: Host;
  readonly muster: ServerPackage;
  /** The system packages that it lacks. */
  readonly missing: readonly string[];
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
  const lacks = await inParallel(hosts, async (host) => {
    const missing = (await session.step(host, "missing", packages))("missing");
    return { host, missing };
  });
  refuse(lacks.flatMap(({ host, missing }) =>
    about(
      host,
      missing.length > 0 && !host.hasApt && `it has no apt: install ${missing.join(", ")} yourself`,
    )
  ));
  const files = session.args.rawTexts("package");
  const built = new Map<Architecture, ServerPackage>();
  const software: Software[] = [];
  for (const { host, missing } of lacks) {
    const architecture = host.architecture as Architecture;
    const muster = built.get(architecture) ??
      await obtainPackage(architecture, { files, onProgress: (text) => session.say(text) });
    built.set(architecture, muster);
    software.push({ host, muster, missing });
  }
  return software;
}

/** Installs the system packages, and unpacks the build beside any that is running. */
export async function installSoftware(
  session: Session,
  { host, muster, missing }: Software,
  needsBuild = true,
): Promise<void> {
  if (missing.length > 0) {
    session.say(`installing ${missing.join(", ")}`, host);
    const services = (await session.step(host, "install", missing))("service").join(" ");
    if (services !== "") {
      session.warn(
        `${host.destination}: the packages run services of their own, outside Muster: unless you ` +
          `need them, run systemctl disable --now ${services} there`,
      );
    }
  }
  // Committing an interrupted upgrade has deleted other builds since the inspection.
  const builds = host.upgrade === "started" ? [host.build] : host.builds;
  if (!needsBuild || builds.includes(muster.build)) return;
  session.say(`uploading Muster ${muster.build}`, host);
  await session.step(host, "unpack", [muster.build, muster.sha256], muster.bytes);
}

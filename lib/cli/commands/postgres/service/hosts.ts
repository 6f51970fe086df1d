/** Decides which version of PostgreSQL a service gets, and what its hosts lack. It is pure. */
import type { HostSoftware } from "../../../../hosting/apps/protocol/mod.ts";
import type { PostgresService, ServiceRefusal } from "./model.ts";

/** What each eligible host has installed, by its name. */
export type Hosts = ReadonlyMap<string, HostSoftware>;

/** This and `OLDEST_PATRONI` must equal the bounds in `requirements.py`. */
const OLDEST_MAJOR = 15;
/** Earlier versions can lose commits in a failover. */
export const OLDEST_PATRONI = "4.0.7";
/** The first version in which the service's user may create roles. */
const ROLES_MAJOR = 16;

/**
 * Chooses among the versions that are as new as the image's: the one that the most hosts have, and
 * then the oldest that can create roles. For an image without a version, it takes the newest.
 */
export function chooseMajor(hosts: Hosts, image: number | undefined): number | undefined {
  const installed = [...hosts.values()].flatMap(({ majors }) => Object.keys(majors).map(Number));
  const countOf = (major: number): number => installed.filter((each) => each === major).length;
  const rankOf = (major: number): number => {
    if (major < ROLES_MAJOR) return Number.MAX_SAFE_INTEGER;
    return image === undefined ? -major : major;
  };
  return installed.filter((major) => major >= Math.max(image ?? 0, OLDEST_MAJOR))
    .sort((a, b) => countOf(b) - countOf(a) || rankOf(a) - rankOf(b))[0];
}

/** What the hosts lack or reject for version `major`, which is `undefined` if none would do. */
export function missingSoftware(
  hosts: Hosts,
  service: Pick<PostgresService, "major" | "extensions" | "settings">,
  major: number | undefined,
): ServiceRefusal[] {
  const refusals: ServiceRefusal[] = [];
  const need = (
    what: Pick<ServiceRefusal, "kind" | "name" | "install"> & { reason?: string },
    isPresent: (host: HostSoftware) => boolean,
  ): void => {
    const lacking = [...hosts].filter(([, host]) => !isPresent(host)).map(([name]) => name);
    if (lacking.length > 0) refusals.push({ reason: "is not installed", ...what, hosts: lacking });
  };
  const version = major ?? Math.max(service.major ?? 0, OLDEST_MAJOR);
  // A distribution has packages for only one version, and `postgresql` installs that.
  const hasAny = [...hosts.values()].some(({ majors }) => Object.keys(majors).length > 0);
  need({
    kind: "major",
    name: `PostgreSQL ${version}${major === undefined ? " or later" : ""}`,
    install: hasAny ? [`postgresql-${version}`] : ["postgresql", "patroni", "python3-etcd"],
  }, ({ majors }) => version in majors);
  need(
    { kind: "patroni", name: `Patroni ${OLDEST_PATRONI}`, install: ["patroni", "python3-etcd"] },
    ({ patroni }) => isSafePatroni(patroni ?? "0"),
  );
  for (const name of service.extensions) {
    // PostgreSQL's own package may bring the extension.
    const isPresent = ({ majors }: HostSoftware) => majors[version]?.includes(name) ?? true;
    need({ kind: "extension", name, install: [packageOf(name, version)] }, isPresent);
  }
  for (const name of Object.keys(service.settings)) {
    const reason = `is unknown to PostgreSQL ${version}, or has an invalid value`;
    need({ kind: "setting", name, reason }, ({ rejected }) => !rejected[version]?.includes(name));
  }
  return refusals;
}

/** Whether a version is at least `OLDEST_PATRONI`. */
export function isSafePatroni(version: string): boolean {
  return version.localeCompare(OLDEST_PATRONI, "en", { numeric: true }) >= 0;
}

/** Debian's name for an extension's package. */
function packageOf(extension: string, major: number): string {
  if (/^(postgis|address_standardizer)/.test(extension)) return `postgresql-${major}-postgis-3`;
  const name = extension === "vector" ? "pgvector" : extension.replace(/^pg_/, "");
  return `postgresql-${major}-${name.replaceAll("_", "-")}`;
}

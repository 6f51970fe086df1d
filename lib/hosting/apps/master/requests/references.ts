/**
 * Finds out whether other applications depend on one whose data is about to be deleted (purged).
 * They may declare that in `uses`, but it is optional and URLs get copied by hand, so this also
 * searches their secrets and their `services.json` files for its addresses.
 */
import type { AppSecrets } from "../../../secrets/mod.ts";
import { type Application, privatePortsOf, publishedPortsOf } from "../../config/mod.ts";
import { certifiedHosts } from "../../../routes/mod.ts";
import { FORMER_ADDRESSES } from "../../limits.ts";
import type { AppRequest, LinkUsers } from "../../protocol/mod.ts";
import { type Addresses, type AppRecord, type Release, rolloutOf } from "../../records.ts";
import { declaredByOthers } from "../checks/mod.ts";

/** The ways to write the host of a *private port*, a loopback port that leads to a program. */
const LOOPBACK = String.raw`(localhost|127\.[\d.]+|\[::1\]|MUSTER_TCP_HOST\}?)`;
/** The URL schemes that imply a port. */
const SCHEMES: Readonly<Record<number, string>> = {
  3306: "mysql|mariadb",
  5432: "postgres",
  5672: "amqp",
  6379: "redis|valkey",
  27017: "mongodb",
};

/** The addresses of an application's releases, and those from before its last undeploy. */
export function addressesOf(record: AppRecord): Addresses {
  const applications = usableReleases(record).map(({ application }) => application);
  const hosts = applications.flatMap(certifiedHosts);
  return {
    hosts: [...new Set([...hosts, ...record.formerAddresses?.hosts ?? []])],
    ports: [...new Set([...applications.flatMap(portsOf), ...record.formerAddresses?.ports ?? []])],
  };
}

/** Notes an application's addresses in its record, before an undeploy deletes its releases. */
export function withFormerAddresses(record: AppRecord): AppRecord {
  const { hosts, ports } = addressesOf(record);
  if (hosts.length + ports.length === 0) return record;
  const formerAddresses = {
    hosts: hosts.slice(0, FORMER_ADDRESSES),
    ports: ports.slice(0, FORMER_ADDRESSES),
  };
  return { ...record, formerAddresses };
}

/** The references of all other applications, deployed or not, to one application. */
export class References {
  readonly #record: AppRecord;
  readonly #others: readonly AppRecord[];
  readonly #secrets: AppSecrets | undefined;
  readonly #ignored: ReadonlySet<string>;

  /** The references of the applications in `alongside` do not count. */
  constructor(
    record: AppRecord,
    all: Iterable<AppRecord>,
    secrets: AppSecrets | undefined,
    alongside: readonly string[] = [],
  ) {
    this.#record = record;
    this.#ignored = new Set([record.name, ...alongside]);
    this.#others = [...all].filter(({ name }) => !this.#ignored.has(name));
    this.#secrets = secrets;
  }

  /** The other applications that share the certificate of a host name. */
  toHost(host: string): string[] {
    return this.#others.filter((other) => addressesOf(other).hosts.includes(host))
      .map(({ name }) => name);
  }

  /** The releases and secrets that refer to the application's ports, or to a volume's path. */
  async toData(): Promise<string[]> {
    const app = this.#record.name;
    const reassigned = declaredByOthers(app, this.#others).flatMap(portsOf);
    const ports = addressesOf(this.#record).ports.filter((port) => !reassigned.includes(port));
    const found = [
      ...this.#releasesWhere(({ uses = [] }) => uses.some((used) => used.startsWith(`${app}/`))),
      ...await this.#search([`/volumes/${app}/[\\w-]+/data\\b`]),
    ];
    for (const port of ports) {
      const unrelated = this.#others.filter((other) => hasOwnServer(other, port, app));
      found.push(...await this.#search(portPatterns(port), unrelated));
    }
    return [...new Set(found)];
  }

  /** What uses the application's login or databases on the PostgreSQL server at `port`. */
  async toLink({ port, password, databases }: AppRequest<"link-users">): Promise<LinkUsers> {
    const server = `${LOOPBACK}:${port}/`;
    return {
      login: await this.#search([password, `//${this.#record.name}:[^@/]*@${server}`]),
      databases: await this.#search(
        databases.map((name) => `${server}${RegExp.escape(encodeURIComponent(name))}(?![\\w-])`),
      ),
    };
  }

  /** The secrets and releases that match any of these regular expressions. */
  async #search(patterns: readonly string[], skipped: AppRecord[] = []): Promise<string[]> {
    if (patterns.length === 0) return [];
    const pattern = new RegExp(patterns.join("|"), "i");
    const secrets = (await this.#secrets?.matching(pattern) ?? [])
      .filter(({ app }) => !this.#ignored.has(app) && !skipped.some(({ name }) => name === app))
      .map(({ app, name }) => `the secret ${name} of ${app}`);
    const releases = this.#releasesWhere((file) => pattern.test(searchableText(file)), skipped);
    return [...new Set(secrets), ...releases];
  }

  /** The newest matching release of each other application. */
  #releasesWhere(
    matches: (application: Application) => boolean,
    skipped: AppRecord[] = [],
  ): string[] {
    return this.#others.filter((other) => !skipped.includes(other)).flatMap((other) => {
      const release = usableReleases(other).find(({ application }) => matches(application));
      return release === undefined ? [] : `release ${release.number} of ${other.name}`;
    });
  }
}

/** The releases that are live, are being rolled out, or can be rolled back to. */
function usableReleases(record: AppRecord): Release[] {
  const { pending, to } = rolloutOf(record) ?? {};
  const kept = record.releases.filter(({ wasLive, number }) => wasLive || number === to?.release);
  return pending === undefined ? kept : [pending, ...kept];
}

/** A `services.json` without the ports on which the application itself listens. */
function searchableText(application: Application): string {
  return JSON.stringify(
    application,
    (key, value) => key === "port" && typeof value === "number" ? undefined : value,
  );
}

function portsOf(application: Application): number[] {
  return [...privatePortsOf(application), ...publishedPortsOf(application)].map(({ port }) => port);
}

/**
 * Whether the host names in an application's `names` lead to a program with this port, and none of
 * those programs belongs to `purged`. A `DB_PORT=5432` then means its own project's database.
 */
function hasOwnServer(record: AppRecord, port: number, purged: string): boolean {
  const releases = usableReleases(record);
  return releases.length > 0 && releases.every(({ application: { names = {} } }) => {
    const servers = Object.values(names).filter(({ ports = [] }) => ports.includes(port));
    return servers.length > 0 && !servers.some(({ program }) => program.startsWith(`${purged}/`));
  });
}

/** The ways in which a client's configuration refers to a private port. */
function portPatterns(port: number): string[] {
  const scheme = SCHEMES[port];
  return [
    // localhost:6379, Port=6379, "port": 6379, -p 6379
    String.raw`(${LOOPBACK}:|port\W{1,4}|-p ?)${port}\b`,
    // A secret or variable with only the number
    `(^|")${port}($|")`,
    // redis://:password@localhost/0
    ...scheme ? [String.raw`(${scheme})[\w+]{0,16}://([^@/]*@)?${LOOPBACK}(?![\w.:}-])`] : [],
  ];
}

/** The order in which a project's applications stop: clients first, so that they can finish. */
import { ClusterError } from "../../../base/core/mod.ts";
import type { AppView } from "../../../hosting/apps/protocol/mod.ts";

/** What the order depends on. */
export type OrderedApp = Pick<AppView, "name" | "sites" | "ports" | "privatePorts" | "volumes">;

/** SQL Server, MySQL, NATS, PostgreSQL, AMQP, Redis, ClickHouse, Kafka, Elasticsearch, MongoDB. */
const DATABASE_PORTS = [1433, 3306, 4222, 5432, 5672, 6379, 8123, 9092, 9200, 27017];

/** Whether `client` has a program of `server` in its `uses`. */
export function uses(client: OrderedApp, server: OrderedApp): boolean {
  return client.name !== server.name &&
    (client.privatePorts ?? []).some(({ program }) => program.startsWith(`${server.name}/`));
}

/**
 * Sorts applications so that each precedes those that it `uses`, and otherwise by `tierOf`.
 * Resolvable host names show no dependency, since a Compose service can resolve all the others.
 *
 * @throws {ClusterError} if `uses` forms a cycle, in which the master would undeploy none.
 */
export function stopOrder<App extends OrderedApp>(apps: readonly App[]): App[] {
  const left = apps.toSorted((a, b) => tierOf(a) - tierOf(b));
  const ordered: App[] = [];
  while (left.length > 0) {
    const at = left.findIndex((server) => !left.some((client) => uses(client, server)));
    if (at === -1) {
      const names = left.map(({ name }) => name).join(", ");
      const reason = `"uses" forms a cycle among ${names}: first deploy one of them without it`;
      throw new ClusterError("BAD_REQUEST", reason);
    }
    ordered.push(...left.splice(at, 1));
  }
  return ordered;
}

/**
 * A guess at how much others need an application. Lower tiers stop first: 0 serves a site, 1 has no
 * ports or volumes, 2 has one of those, 3 has both, and 4 has the port of a well-known database.
 */
function tierOf({ name, sites = [], ports = [], privatePorts = [], volumes }: OrderedApp): number {
  const own = privatePorts.filter(({ program }) => program.startsWith(`${name}/`));
  const numbers = [...ports.map(({ listen }) => listen), ...own.map(({ port }) => port)];
  if (DATABASE_PORTS.some((port) => numbers.includes(port))) return 4;
  if (sites.length > 0) return 0;
  if (volumes !== undefined && numbers.length > 0) return 3;
  return volumes !== undefined || numbers.length > 0 ? 2 : 1;
}

/** The order in which a project's applications stop: clients first, so that they can finish. */
import type { AppView } from "./views.ts";

/** What the order depends on. */
export type OrderedApp =
  & Pick<AppView, "name">
  & Partial<Pick<AppView, "sites" | "ports" | "privatePorts" | "volumes" | "needs" | "serves">>;

/** SQL Server, MySQL, NATS, PostgreSQL, AMQP, Redis, ClickHouse, Kafka, Elasticsearch, MongoDB. */
const DATABASE_PORTS = [1433, 3306, 4222, 5432, 5672, 6379, 8123, 9092, 9200, 27017];

/** Whether `client` has a program of `server` in its `uses`. */
export function uses(client: OrderedApp, server: OrderedApp): boolean {
  return client.name !== server.name &&
    (client.privatePorts ?? []).some(({ program }) => program.startsWith(`${server.name}/`));
}

/** Whether `client` starts after `server`, or after a service whose place `server` has taken. */
function needs(client: OrderedApp, server: OrderedApp): boolean {
  const replaced = (server.serves ?? []).map((program) => program.split("/")[0]);
  return (client.needs ?? []).some((name) => name === server.name || replaced.includes(name));
}

/**
 * Sorts applications so that each precedes those that it `uses` or `needs`, and otherwise by
 * `tierOf`. In a cycle, `uses` wins. Resolvable host names show no dependency, since a Compose
 * service can resolve all the others.
 */
export function clientsFirst<App extends OrderedApp>(apps: readonly App[]): App[] {
  const left = apps.toSorted((a, b) => tierOf(a) - tierOf(b));
  const ordered: App[] = [];
  while (left.length > 0) {
    const unused = left.filter((server) => !left.some((client) => uses(client, server)));
    const unneeded = unused.find((server) => !left.some((client) => needs(client, server)));
    const next = unneeded ?? unused[0] ?? left[0] as App;
    ordered.push(...left.splice(left.indexOf(next), 1));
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

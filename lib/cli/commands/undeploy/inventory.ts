/** Lists the data that stays after an undeploy, and decides which of it `--purge` may delete. */
import { ClusterError, formatAge, type Millis } from "../../../base/core/mod.ts";
import type { Leftovers, VolumeView } from "../../../hosting/apps/protocol/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { Link } from "./databases.ts";
import { isDeletable, type Item, titleOf, usedBy } from "./item.ts";
import { LIST_MS } from "./limits.ts";

/** An application's data. `after` is the number of its latest rollout, or 0 if it has had none. */
export interface Inventory extends Pick<Leftovers, "isDeployed" | "after"> {
  readonly items: readonly Item[];
  /** What could not be checked, as sentences. */
  readonly unknown: readonly string[];
  /** Why the application must not be purged at all, for example because others use its data. */
  readonly obstacle?: string | undefined;
}

/** How an inventory is taken. */
interface InventoryOptions {
  /** How long the master, and then each database server, has to answer. */
  readonly timeoutMs?: Millis;
  /** The applications that are purged too, and so do not count as users. */
  readonly alongside?: string[];
}

/** Asks the master, and then all database servers at once. */
export async function takeInventory(
  session: AppSession,
  app: string,
  { timeoutMs = LIST_MS, ...scope }: InventoryOptions = {},
): Promise<Inventory> {
  const asked = session.ask({ op: "leftovers", app, ...scope });
  const leftovers = await withTimeout(session, timeoutMs, asked);
  const { isDeployed, after, servers } = leftovers;
  const unknown = silentLines(leftovers);
  const itemsOn = (server: string): Promise<Item[]> =>
    withTimeout(session, timeoutMs, new Link(session, server, app).items(scope)).catch((error) => {
      const { code, message } = ClusterError.from(error);
      const why = code === "APP_NOT_FOUND" ? `${server} is not deployed` : message;
      unknown.push(`${app} may have databases in ${server}. ${why}`);
      return [];
    });
  const linked = await Promise.all(servers.filter((name) => name !== app).map(itemsOn));
  const items = [...linked.flat(), ...itemsIn(leftovers)];
  const obstacle = await obstacleOf(session, app, leftovers, scope);
  return { isDeployed, after, items, unknown, obstacle };
}

/** Stops waiting for a read-only request. The request itself ends with the session. */
function withTimeout<T>({ clock }: AppSession, timeoutMs: Millis, reply: Promise<T>): Promise<T> {
  const { promise: timeout, reject } = Promise.withResolvers<never>();
  const reason = `No answer within ${formatAge(timeoutMs)}`;
  const timer = clock.setTimer(timeoutMs, () => reject(new ClusterError("TIMEOUT", reason)));
  return Promise.race([reply, timeout]).finally(() => timer.cancel());
}

/** The items that the master knows. */
export function itemsIn({ volumes, secrets, certificates, environments }: Leftovers): Item[] {
  return [
    ...volumes.map((view): Item => ({ kind: "volume", name: view.name, note: placeOf(view) })),
    ...secrets.map(({ name, version }): Item => ({ kind: "secret", name, id: version })),
    ...certificates
      .map(({ host, users }): Item => ({ kind: "certificate", name: host, reason: usedBy(users) })),
    ...environments
      .map((name): Item => ({ kind: "environment", name, reason: "it is a separate application" })),
  ];
}

/** A sentence for each member that could not be asked for its volumes. */
export function silentLines({ silent }: Leftovers): string[] {
  return silent.map((name) => `${name} did not answer, and may have copies of volumes`);
}

/** Lists under `heading` what a purge deletes, and then what it keeps. */
export function inventoryLines(
  { items, unknown, obstacle }: Pick<Inventory, "items" | "unknown" | "obstacle">,
  heading: string,
): string[] {
  const section = (title: string, listed: readonly Item[]) =>
    listed.length === 0 ? [] : [title, ...listed.map(lineOf)];
  if (obstacle !== undefined) {
    return section(`Its data stays, and cannot be purged because ${obstacle}:`, items);
  }
  return [
    ...section(heading, items.filter(isDeletable)),
    ...section("A purge keeps:", items.filter((item) => !isDeletable(item))),
    ...items.length > 0 ? ["Queues, logs and backups stay, also after a purge"] : [],
    ...unknown.map((line) => `Warning: ${line}`),
  ];
}

function lineOf(item: Item): string {
  const note = item.bytes === undefined ? item.note : formatBytes(item.bytes);
  const title = item.app === undefined ? titleOf(item) : `${item.app}: ${titleOf(item)}`;
  return `  ${title}${note ? ` (${note})` : ""}${item.reason ? `: ${item.reason}` : ""}`;
}

function placeOf({ kind, copies, previousCopies = [] }: VolumeView): string {
  if (kind === "source") return 'only its record: the files in a "source" are never deleted';
  const members = new Set([...copies, ...previousCopies].map(({ member }) => member.name));
  if (members.size === 0) return "no copy was found";
  return `on ${[...members].join(", ")}${previousCopies[0] ? ", with previous copies" : ""}`;
}

/** Why a purge is refused: others use the application, or have databases in it. */
async function obstacleOf(
  session: AppSession,
  app: string,
  { isDeployed, volumes, users, servers }: Leftovers,
  { alongside }: InventoryOptions,
): Promise<string | undefined> {
  if (!isDeployed && volumes.length === 0) return undefined;
  if (users.length > 0) return usedBy(users);
  if (!servers.includes(app)) return undefined;
  if (!isDeployed) return "it may hold the databases of other applications";
  const { allDatabases, outsideProject } = await new Link(session, app, app)
    .report();
  // The databases of a replicated service are purged with its whole project, and only then.
  const held = alongside === undefined ? allDatabases : outsideProject;
  return held[0] && `it still holds databases (${held.join(", ")})`;
}

/** Finds the servers of `muster postgres` among the deployed applications. */
import { type Clock, ClusterError, type Millis, sleep } from "../../base/core/mod.ts";
import {
  type AppView,
  isPostgresRelease,
  type ReplicationView,
  type VolumeView,
} from "../apps/protocol/mod.ts";
import { COPY_REPORTS_CHECK_MS, COPY_REPORTS_MS } from "./limits.ts";
import type { Session } from "./session.ts";

/** An application that `muster postgres create` has deployed. */
export interface Database {
  /** The application. */
  readonly view: AppView;
  /** Its volume `data`. */
  readonly volume: VolumeView;
  /** The copies of that. */
  readonly replication: ReplicationView;
  /** Where clients reach the primary. */
  readonly port: number;
}

/** Returns the application as a database, or `undefined` if it is not one. */
export function databaseIn(view: AppView): Database | undefined {
  const live = view.releases.find(({ number }) => number === view.live);
  const volume = view.volumes?.find(({ name }) => name === "data");
  const port = view.privatePorts?.[0]?.port;
  if (!live || !isPostgresRelease(live) || !volume?.replication || !port) return undefined;
  return { view, volume, replication: volume.replication, port };
}

/**
 * The databases among the applications that `fetch` returns. A master that has just been elected
 * knows no primary and no ready replica, so this waits a little for the members' reports.
 */
export async function onceReported(
  clock: Clock,
  fetch: () => Promise<readonly AppView[]>,
): Promise<Database[]> {
  let giveUpAt: Millis | undefined;
  while (true) {
    const databases = (await fetch()).flatMap((view) => databaseIn(view) ?? []);
    // The first request may itself have waited for the election.
    giveUpAt ??= clock.now() + COPY_REPORTS_MS;
    const copies = databases.flatMap(({ replication }) => replication.copies);
    if (!copies.some(({ isUnreported }) => isUnreported) || clock.now() >= giveUpAt) {
      return databases;
    }
    await sleep(clock, COPY_REPORTS_CHECK_MS);
  }
}

/** The revision of the last release's scripts. These commands read no earlier one's replies. */
const OLDEST_SCRIPTS = 4;

/** Fetches the database named `app`. Throws if that application is not a database. */
export async function findDatabase(session: Session, app: string): Promise<Database> {
  const show = async () => [await session.ask({ op: "show", app })];
  // `onceReported` asks again for a while if members have yet to report replicas to the master.
  const [database] = await onceReported(session.clock, show);
  if (database !== undefined) return database;
  throw new ClusterError("BAD_REQUEST", `${app} has no live release from muster postgres create`);
}

/**
 * Like `findDatabase`, for a command that needs the scripts of the last release or later.
 * A server's scripts are part of its stored release, so an upgrade of the nodes leaves them as is.
 */
export async function findUpdatedDatabase(session: Session, app: string): Promise<Database> {
  const database = await findDatabase(session, app);
  const { env } = await session.ask({ op: "variables", app });
  if (declaredRevision(env) >= OLDEST_SCRIPTS) return database;
  const reason = `${app} runs scripts that are too old for this command`;
  throw new ClusterError("NOT_SUPPORTED", `${reason}: first run muster postgres update ${app}`);
}

function declaredRevision(env: Readonly<Record<string, string>>): number {
  return Number(env["POSTGRES_SCRIPTS_REVISION"] ?? 0);
}

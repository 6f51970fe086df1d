/** What `muster volume restore` and `muster resume` say about database servers. */
import type { AppView } from "../../../hosting/apps/protocol/mod.ts";
import { databaseIn } from "../../../hosting/procedures/mod.ts";
import { POSTGRES_STATUS_MS } from "../../limits.ts";
import { archiveIn, backupStatus, usageOf } from "../../programs/database_servers.ts";
import type { AppSession } from "./app_session.ts";

/**
 * A warning that names the databases that a restore of a volume rewinds; `undefined` unless it is a
 * PostgreSQL server's volume. If that server is down, the warning has no names.
 */
export async function rewindWarning(
  session: AppSession,
  app: string,
  volume: string,
): Promise<string | undefined> {
  const server = await session.ask({ op: "show", app }).then(databaseIn, () => undefined);
  if (server?.volume.name !== volume) return undefined;
  const { usage } = await usageOf(session.client, server, POSTGRES_STATUS_MS);
  const names = usage?.databases.map(({ name }) => name).join(", ");
  return `This rewinds every database in ${app}${names ? `: ${names}` : ""}. ` +
    "muster postgres restore rewinds only one";
}

/**
 * For each database server among `apps` with a WAL archive, says how to replay its later writes.
 *
 * @param login the value of `--context`. The suggested command needs it, or after a recovery drill
 *   it would act on production.
 */
export async function adviseOnArchives(
  session: AppSession,
  apps: readonly AppView[],
  login: string | undefined,
): Promise<void> {
  const servers = apps.filter(databaseIn).map(({ name }) => name);
  if (servers.length === 0) return;
  const status = await backupStatus(session.client, POSTGRES_STATUS_MS);
  for (const server of servers.filter((each) => archiveIn(status, each).archive !== null)) {
    session.say(
      `${server} lacks the writes after its backup. To bring them back, run for each database: ` +
        `muster postgres restore ${server} APP --at latest${login ? ` --context ${login}` : ""}`,
    );
  }
}

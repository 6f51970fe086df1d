/** The steps by which a project's deploy provides a service's server. Each is safe to repeat. */
import { ClusterError, messageOf } from "../../../../base/core/mod.ts";
import {
  type AppView,
  DATABASE_SOFTWARE_SERVICE,
  type HostSoftware,
} from "../../../../hosting/apps/protocol/mod.ts";
import { BACKUPS_SERVICE } from "../../../../hosting/backups/protocol/mod.ts";
import { applicationOf, LINK_KEY, type TemplateOptions } from "../../../../hosting/postgres/mod.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import type { CommandContext } from "../../../context.ts";
import { HOST_SOFTWARE_MS, POSTGRES_COMMAND_MS } from "../../../limits.ts";
import { backupStatus } from "../../../programs/database_servers.ts";
import type { AppSession } from "../../apps/mod.ts";
import { eligibleHosts } from "../cluster_fit.ts";
import { databaseIn, findDatabase, runAdmin } from "../database.ts";
import { awaitReady, deployTemplate, freePort } from "../deploy.ts";
import { reportChange } from "../set.ts";
import { chooseMajor, type Hosts, missingSoftware } from "./hosts.ts";
import { describeRefusal, type PostgresService, type ServiceRefusal } from "./model.ts";
import { refusedScripts } from "./scripts.ts";

/** The outcome of {@linkcode checkService}. */
export interface ServiceCheck {
  /** What cannot work. */
  readonly refusals: readonly ServiceRefusal[];
  /** The version that the server has, or would get. */
  readonly major: number | undefined;
}

/** What `admin.py service describe` prints. It has only `major` until a setup has begun. */
interface Described {
  readonly major: number;
  readonly user?: string;
  readonly database?: string;
  readonly phase?: "initializing" | "receiving" | "done";
}

/** @internal Checks a service against the hosts, and its server if that exists. Changes nothing. */
export async function checkService(
  session: AppSession,
  service: PostgresService,
): Promise<ServiceCheck> {
  const { apps } = await session.ask({ op: "list" });
  const described = isDeployed(apps, service) ? await describe(session, service) : undefined;
  const options = await optionsFor(session, apps, service);
  const { hosts, refusals } = await askHosts(session, options, service.settings);
  const major = described?.major ?? chooseMajor(hosts, service.major);
  refusals.push(...missingSoftware(hosts, service, major), ...refusedScripts(service.scripts));
  if (described !== undefined) refusals.push(...conflictsWith(described, service));
  return { refusals, major };
}

/** @internal Deploys a service's server unless it is live, and waits for its copies. */
export async function ensureServer(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  service: PostgresService,
): Promise<void> {
  const { apps } = await session.ask({ op: "list" });
  if (!isDeployed(apps, service)) {
    const { refusals, major } = await checkService(session, service);
    if (refusals.length > 0) {
      const reasons = refusals.map(describeRefusal).join("; ");
      throw new ClusterError("BAD_REQUEST", `Cannot deploy ${service.server}: ${reasons}`);
    }
    const options = await optionsFor(session, apps, service);
    await deployTemplate(session, args, context, { ...options, major });
  }
  await awaitReady(session, context, service.server);
}

/**
 * @internal Gives a ready server the service's settings, user and extensions.
 *
 * @param mode `initialize` for a service without data: it runs the init scripts, unless they have
 * once succeeded. `receive` before a move of data, which brings the databases. `update` once the
 * server has the data, which it then declares complete.
 */
export async function applyService(
  session: AppSession,
  service: PostgresService,
  mode: "initialize" | "receive" | "update",
): Promise<void> {
  const { server: app, user, password, database, encoding, locale, extensions, major } = service;
  const run = (command: string, purpose: string, request: object): Promise<string> => {
    const input = new TextEncoder().encode(JSON.stringify(request));
    const words = ["service", command];
    return runAdmin(session, { app, words, purpose, input, timeoutMs: undefined });
  };
  // The settings come first, since an extension may need its library preloaded.
  const changed = await run("settings", `change the settings of ${app}`, service.settings);
  if (changed !== "") reportChange(session, await findDatabase(session, app), changed.split("\n"));
  const scripts = (mode === "initialize" ? service.scripts : [])
    .map(({ name, bytes }) => ({ name, encoded: bytes.toBase64() }));
  const wanted = { user, password, database, encoding, locale, extensions, major };
  const outcome = JSON.parse(await run(mode, `set up ${app}`, { service: wanted, scripts }));
  if (outcome.isJustComplete) await startBackup(session, app);
}

/** A server's first backup starts with the server, and so lacks the service's roles and data. */
async function startBackup(session: AppSession, app: string): Promise<void> {
  const timeoutMs = POSTGRES_COMMAND_MS;
  const status = await backupStatus(session.client, timeoutMs);
  if (status instanceof ClusterError || status.settings === null) return;
  await BACKUPS_SERVICE.call(
    { op: "run", task: crypto.randomUUID() },
    (service, body) => session.client.askMaster(service, body, { timeoutMs }),
  ).catch(() => {
    session.warn([`No backup has the data of ${app} yet: run muster backups run`]);
  });
}

/** Throws if another application has the server's name. */
function isDeployed(apps: readonly AppView[], { server, project }: PostgresService): boolean {
  const view = apps.find(({ name, live }) => name === server && live !== null);
  if (view === undefined) return false;
  if (view.project === project && databaseIn(view) !== undefined) return true;
  throw new ClusterError("BAD_REQUEST", `Another application is named ${server}`);
}

async function optionsFor(
  session: AppSession,
  apps: readonly AppView[],
  { server: name, project, on }: PostgresService,
): Promise<TemplateOptions> {
  // `muster undeploy` keeps a server's volume, so its copies may still exist.
  const { volumes } = await session.ask({ op: "volumes", app: name });
  const copies = volumes[0]?.replication?.wanted ?? 3;
  const port = apps.find((app) => app.name === name)?.privatePorts?.[0]?.port ?? freePort(apps);
  return { name, project, on, copies, port };
}

async function describe(session: AppSession, { server }: PostgresService): Promise<Described> {
  const request = { app: server, words: ["service", "describe"], purpose: `check ${server}` };
  return JSON.parse(await runAdmin(session, { ...request, timeoutMs: POSTGRES_COMMAND_MS }));
}

/** Asks each member that could get a copy what it has installed, and if the settings are valid. */
async function askHosts(
  session: AppSession,
  options: TemplateOptions,
  given: PostgresService["settings"],
): Promise<{ hosts: Hosts; refusals: ServiceRefusal[] }> {
  const application = { ...applicationOf(options) };
  const plan = await session.ask({
    op: "plan",
    application,
    approve: [],
    assumedSecrets: [LINK_KEY],
  });
  const eligible = await eligibleHosts(session, plan, options);
  // A name with a dot is always accepted, and its value may be an application's secret.
  const settings = Object.entries(given).filter(([name]) => !name.includes("."))
    .map(([name, value]) => `${name}=${value}`);
  const hosts = new Map<string, HostSoftware>();
  const refusals: ServiceRefusal[] = [];
  for (const { id, name } of plan.members.filter(({ id }) => eligible.includes(id))) {
    try {
      const software = await DATABASE_SOFTWARE_SERVICE.call(
        { settings },
        (service, body) =>
          session.client.call({ service, body, node: id, timeoutMs: HOST_SOFTWARE_MS }),
      );
      hosts.set(name, software);
    } catch (error) {
      refusals.push({
        kind: "host",
        name,
        reason: `cannot list its packages: ${messageOf(error)}`,
      });
    }
  }
  return { hosts, refusals };
}

/** What the file may not change once the server exists. */
function* conflictsWith(server: Described, service: PostgresService): Generator<ServiceRefusal> {
  if (server.major < (service.major ?? 0)) {
    const reason = `is newer than ${service.server}, which has ${server.major} and keeps it`;
    yield { kind: "major", name: `PostgreSQL ${service.major}`, reason };
  }
  if (service.skipsScripts && server.phase !== "done") {
    const reason = `must be .sql or .sql.gz, since ${service.server} has no data yet`;
    yield { kind: "script", name: "in /docker-entrypoint-initdb.d", reason };
  }
  if (server.phase !== "done") return;
  if (server.user !== service.user) {
    yield { kind: "variable", name: "POSTGRES_USER", reason: `must stay ${server.user}` };
  }
  if (server.database !== service.database) {
    yield { kind: "variable", name: "POSTGRES_DB", reason: `must stay ${server.database}` };
  }
}

/** Checks and uploads the PostgreSQL server that replaces a `replicated` Compose service. */
import { ClusterError, messageOf } from "../../../../base/core/mod.ts";
import {
  type AppView,
  DATABASE_SOFTWARE_SERVICE,
  type HostSoftware,
} from "../../../../hosting/apps/protocol/mod.ts";
import { POSTGRES_MESSAGE } from "../../../../hosting/apps/config/mod.ts";
import { type FileEntry, packTexts } from "../../../../hosting/apps/files/mod.ts";
import type { Action } from "../../../../hosting/projects/protocol/mod.ts";
import { applicationOf, LINK_KEY, type TemplateOptions } from "../../../../hosting/postgres/mod.ts";
import { databaseIn, POSTGRES_COMMAND_MS } from "../../../../hosting/procedures/mod.ts";
import { runAdmin } from "../../../../hosting/procedures/postgres/mod.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import type { CommandContext } from "../../../context.ts";
import { HOST_SOFTWARE_MS } from "../../../limits.ts";
import { type AppSession, loadDeploySteps } from "../../apps/mod.ts";
import { eligibleHosts } from "../cluster_fit.ts";
import { freePort, prepareTemplate } from "../deploy.ts";
import { chooseMajor, type Hosts, missingSoftware } from "./hosts.ts";
import type { PostgresService, ServiceRefusal } from "./model.ts";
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

/** What the steps that set up a server need. */
export interface UploadedServer {
  /** Absent if the server is live already. */
  readonly request?: Action<"deploy">["request"];
  /** Absent if no init script is to run. */
  readonly scripts?: NonNullable<Action<"set-up">["scripts"]>;
}

/** @internal Uploads a server's release unless it is live, and the service's init scripts. */
export async function uploadServer(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  service: PostgresService,
  { major, runsScripts }: { readonly major: number | undefined; readonly runsScripts: boolean },
): Promise<UploadedServer> {
  const { apps } = await session.ask({ op: "list" });
  const isLive = isDeployed(apps, service);
  const scripts = runsScripts ? service.scripts : [];
  if (isLive && scripts.length === 0) return {};
  const { upload, uploadRelease } = await loadDeploySteps();
  const options = { ...await optionsFor(session, apps, service), major };
  const local = await prepareTemplate(session, args, context, options);
  const request = { application: { ...local.application }, approve: [] };
  const plan = await session.ask({ op: "plan", ...request });
  const uploadScripts = async (): Promise<NonNullable<UploadedServer["scripts"]>> => {
    const encoded = scripts.map(({ name, bytes }) => ({ name, encoded: bytes.toBase64() }));
    const packed = packTexts({ "scripts.json": JSON.stringify(encoded) });
    const [, , , , hash] = packed.entries[0] as FileEntry;
    return { files: packed.files, hash, source: await upload(session, context, plan, packed) };
  };
  const uploaded = scripts.length === 0 ? {} : { scripts: await uploadScripts() };
  if (isLive) return uploaded;
  session.warn(plan.warnings);
  const release = { request, plan, packed: await local.pack(session.signal), prepared: undefined };
  return {
    ...uploaded,
    request: await uploadRelease(session, context, local, release, POSTGRES_MESSAGE),
  };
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

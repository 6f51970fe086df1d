/** Plans the PostgreSQL server that replaces each `replicated` service, or refuses it. */
import { join } from "node:path";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import type { ProjectApp, ProjectView } from "../../../hosting/apps/protocol/mod.ts";
import {
  APPLIED_SECRET,
  appliedSecrets,
  wantedSecrets,
} from "../../../hosting/projects/protocol/mod.ts";
import {
  checkService,
  describeFinding,
  describeRefusal,
  type PostgresService,
  type Survey,
  surveyService,
} from "../../commands/postgres/mod.ts";
import { UsageError } from "../../exit_code.ts";
import {
  type Conversion,
  type ConvertedApplication,
  type ConvertedServer,
  type InitScript,
  optionLine,
} from "../convert/mod.ts";
import { FileTooLarge, readWhole } from "../../../base/whole_files/mod.ts";
import { INIT_SCRIPTS_BYTES } from "../../limits.ts";
import { type Deployment, errorAbout, labelOf, sendSecrets } from "./deployment.ts";
import { REPLICATED_HOSTS } from "./limits.ts";

/** An application whose service is `replicated`. */
export type ReplicatedApp = ConvertedApplication & { readonly server: ConvertedServer };

/**
 * `new`: the service has no data. `moves`: its container has the data. `settings`: they differ from
 * the server's. `redeploy`: the server has replaced the service, but is not live.
 */
type ServerChange = "new" | "moves" | "settings" | "redeploy";

/** What the deploy would do for a replicated service. */
export interface PlannedServer extends ReplicatedApp {
  /** Absent if it is left alone. */
  readonly change: ServerChange | undefined;
  readonly service: PostgresService;
  /** The server's live release. */
  readonly live: ProjectApp["live"];
  /** Whether the server outlasts the loss of any one host. */
  readonly canFailOver: boolean;
  /** The version that a new server gets. */
  readonly major?: number | undefined;
  /** What the service's container has, if its data moves. */
  readonly survey?: Survey | undefined;
}

/** Whether a server takes an application's place. */
export function isReplicated<App extends ConvertedApplication>(
  app: App,
): app is App & ReplicatedApp {
  return app.server !== undefined;
}

/** An application whose secrets say what its server is to get. */
export function withWantedSecrets(app: ReplicatedApp): ReplicatedApp {
  return { ...app, secrets: wantedSecrets(app.server.service) };
}

/** Finds out how each replicated service would change, by its application. It needs no image. */
export async function compareServers(
  deployment: Deployment,
  { applications }: Conversion,
  view: ProjectView,
): Promise<Map<string, ServerChange | undefined>> {
  const compared = new Map<string, ServerChange | undefined>();
  for (const app of applications.filter(isReplicated)) {
    const change = await compareServer(deployment, app, view).catch((error) => {
      throw explained(app, error);
    });
    compared.set(app.name, change);
  }
  return compared;
}

async function compareServer(
  deployment: Deployment,
  app: ReplicatedApp,
  { apps }: ProjectView,
): Promise<ServerChange | undefined> {
  const { program, service, service: { project, server } } = app.server;
  const before = apps.find(({ name }) => name === app.name);
  if (before?.redirect === undefined) {
    const wanted = { project, program: `${app.name}/${program}`, server };
    await deployment.session.ask({ op: "plan-redirect", ...wanted });
    return before?.live ? "moves" : "new";
  }
  if (!apps.some(({ name, live }) => name === server && live)) return "redeploy";
  const applied = { ...app, secrets: appliedSecrets(service) };
  const reply = await sendSecrets(deployment, applied, { op: "compare" });
  return reply?.added?.includes(APPLIED_SECRET) === false ? undefined : "settings";
}

/** Checks a server that changes against the hosts, and against the data that moves. */
export async function planServer(
  deployment: Deployment,
  app: ReplicatedApp & Pick<PlannedServer, "change">,
  view: ProjectView,
): Promise<PlannedServer> {
  const { server, change } = app;
  const live = view.apps.find(({ name }) => name === server.service.server)?.live;
  try {
    const scripts = await Promise.all(server.scripts.map((each) => readScript(deployment, each)));
    const planned = {
      ...app,
      service: { ...server.service, scripts },
      live,
      canFailOver: await canFailOver(deployment, server, view, live !== undefined),
    };
    return change === undefined ? planned : await withChecks(deployment, planned);
  } catch (error) {
    throw explained(app, error);
  }
}

async function withChecks(
  { session, project }: Deployment,
  app: PlannedServer,
): Promise<PlannedServer> {
  const { program, port, imageMajor, movableExtensions } = app.server;
  const { user, extensions } = app.service;
  const settings = Object.keys(app.service.settings);
  const source = { app: app.name, program, port, user, extensions: movableExtensions, settings };
  const survey = app.change === "moves" ? await surveyService(session, source) : undefined;
  const oldest = Math.max(app.service.major ?? imageMajor ?? 0, survey?.major ?? 0) || undefined;
  const service = { ...app.service, major: oldest };
  const { refusals, major } = await checkService(session, {
    ...service,
    extensions: [...new Set([...extensions, ...survey?.extensions ?? []])],
  });
  const reasons = [
    ...refusals.map(describeRefusal),
    ...survey?.refusals.map(describeFinding) ?? [],
  ];
  if (reasons.length === 0) return { ...app, service, major, survey };
  const lines = reasons.map((reason) => `Refused: ${labelOf(app)} (replicated): ${reason}`);
  if (project.failover && app.live === undefined) {
    lines.push(`To keep it in its image, add ${optionLine(labelOf(app), "replicated: false")}`);
  }
  throw new UsageError([`Cannot deploy ${project.name}:`, ...lines].join("\n"));
}

/** A live server is asked. For any other, or without the right to ask, the hosts are counted. */
async function canFailOver(
  { session }: Deployment,
  { service: { server: app, on } }: ConvertedServer,
  { hosts }: ProjectView,
  isLive: boolean,
): Promise<boolean> {
  const shown = isLive
    ? await session.ask({ op: "show", app }).catch((error) => {
      if (ClusterError.from(error).code !== "FORBIDDEN") throw error;
    })
    : undefined;
  if (shown?.risks?.some(({ effect }) => effect === "stops")) return false;
  const eligible = hosts.filter(({ isTrusted, tags }) =>
    isTrusted && Object.entries(on).every(([key, value]) => tags[key] === value)
  );
  return eligible.length >= REPLICATED_HOSTS;
}

async function readScript(
  { project }: Deployment,
  script: InitScript,
): Promise<PostgresService["scripts"][number]> {
  const { name } = script;
  if ("text" in script) return { name, bytes: new TextEncoder().encode(script.text) };
  const path = join(project.directory, script.path);
  const bytes = await readWhole(path, INIT_SCRIPTS_BYTES).catch((error) => {
    const advice = error instanceof FileTooLarge ? "; load it with muster postgres import" : "";
    const reason = messageOf(error) + advice;
    throw new UsageError(`Cannot read the init script ${script.path}: ${reason}`);
  });
  return { name, bytes };
}

function explained(app: ReplicatedApp, error: unknown): unknown {
  if (!(error instanceof ClusterError) || error.code !== "FORBIDDEN") return errorAbout(app, error);
  const reason = `only an admin can create or change the server of a replicated service: have an ` +
    `admin deploy this file once`;
  return errorAbout(app, new ClusterError("FORBIDDEN", reason));
}

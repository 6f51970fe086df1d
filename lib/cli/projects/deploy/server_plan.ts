/**
 * Plans the servers of `replicated` services, and refuses one that cannot succeed.
 *
 * A deploy token has no right to a server. So that it can tell whether the file still matches, the
 * deploy records what it has applied in a secret of the service's own application.
 */
import { join } from "node:path";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import type { ProjectApp, ProjectView } from "../../../hosting/apps/protocol/mod.ts";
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
import { checkRedirect, type Redirection } from "./database_move.ts";
import { type Deployment, errorAbout, labelOf, sendSecrets } from "./deployment.ts";
import { REPLICATED_HOSTS } from "./limits.ts";

/** An application whose service is `replicated`. */
export type ReplicatedApp = ConvertedApplication & { readonly server: ConvertedServer };

/** A reason to deploy a server. With `moves`, the service's container has the data. */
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

/** The fact that makes the service's name lead to its server. */
export function redirectionOf({ name, server: { program, service } }: ReplicatedApp): Redirection {
  return { project: service.project, program: `${name}/${program}`, server: service.server };
}

/**
 * An application whose secrets say what its server has. They omit what counts only once. The
 * password has a secret of its own too, whose age tells a rollback when that last changed.
 */
export function withRecord(app: ReplicatedApp): ReplicatedApp {
  const { user, database, password, major, extensions, settings } = app.server.service;
  const lists = [extensions.toSorted(), Object.entries(settings).sort()];
  const record = JSON.stringify([user, database, password, major, ...lists]);
  return { ...app, secrets: { REPLICATED_SERVER: record, REPLICATED_PASSWORD: password } };
}

/** An application whose record matches no file, for as long as its server is being changed. */
export function withVoidRecord(app: ReplicatedApp): ReplicatedApp {
  return { ...app, secrets: { ...withRecord(app).secrets, REPLICATED_SERVER: "changing" } };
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
  const before = apps.find(({ name }) => name === app.name);
  if (before?.redirect === undefined) {
    await checkRedirect(deployment.session, redirectionOf(app));
    return before?.live ? "moves" : "new";
  }
  if (!apps.some(({ name, live }) => name === app.server.service.server && live)) return "redeploy";
  const reply = await sendSecrets(deployment, withRecord(app), { op: "compare" });
  return reply?.added?.includes("REPLICATED_SERVER") === false ? undefined : "settings";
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

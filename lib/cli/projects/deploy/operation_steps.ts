/**
 * Turns a deploy's plan into the steps that the master runs, and uploads all that they need. A
 * *server* is the PostgreSQL that replaces a `replicated` service, whose data may *move* there.
 */
import { hashOf } from "../../../hosting/apps/files/mod.ts";
import type { SecretVersions } from "../../../hosting/secrets/mod.ts";
import type {
  Action,
  OperationView,
  ProjectRequest,
  Step,
} from "../../../hosting/projects/protocol/mod.ts";
import { type UploadedServer, uploadServer } from "../../commands/postgres/mod.ts";
import type { ConvertedApplication } from "../convert/mod.ts";
import { type Deployment, forEachApp, labelOf, sendSecrets } from "./deployment.ts";
import type { ProjectImages } from "./images.ts";
import type { PlannedApp, ProjectPlan } from "./plan.ts";
import { type PlannedServer, withWantedSecrets } from "./server_plan.ts";

/** What the cluster has been given ahead of the steps. */
export interface Uploads {
  /** The request for each application that changes. */
  readonly releases: ReadonlyMap<string, Action<"deploy">["request"]>;
  /** Likewise for each server. */
  readonly servers: ReadonlyMap<string, UploadedServer>;
}

type Wanted = Pick<ProjectRequest<"start">, "steps" | "needs" | "staged">;

/**
 * Pulls the images, uploads the files and stages the secrets, which changes no service. Returns
 * what the master is to do, or `undefined` if that is nothing.
 */
export async function prepareOperation(
  deployment: Deployment,
  plan: ProjectPlan,
  images: ProjectImages,
  message: string,
): Promise<Wanted | undefined> {
  const { args, context, session, steps: { sayLeftOut, uploadRelease } } = deployment;
  const uploads = { releases: new Map(), servers: new Map() } satisfies Uploads;
  const changed = changedApps(plan);
  await images.pull(changed);
  await forEachApp(changed, async (app) => {
    const branch = session.branch(labelOf(app));
    const release = { ...app.release, prepared: images.imagesOf(app) };
    sayLeftOut(branch, release.packed);
    uploads.releases.set(
      app.name,
      await uploadRelease(branch, context, app.local, release, message),
    );
  });
  await forEachApp(changedServers(plan), async (app) => {
    const branch = session.branch(labelOf(app));
    const options = { major: app.major, runsScripts: app.change === "new" };
    uploads.servers.set(app.name, await uploadServer(branch, args, context, app.service, options));
  });
  // Staging the values of an unchanged service deletes those that a failed deploy has left, if its
  // edit has been undone since.
  const staged: Record<string, SecretVersions> = {};
  await forEachApp([...plan.apps, ...changedServers(plan).map(withWantedSecrets)], async (app) => {
    const reply = await sendSecrets(deployment, app, { op: "stage" });
    if (reply !== undefined) staged[app.name] = reply.versions;
  });
  const steps = stepsOf(plan, uploads, args.isOn("prune"));
  const reordered = plan.apps.filter(({ needs, before }) => before?.needs?.join() !== needs.join());
  const needs = Object.fromEntries(reordered.map(({ name, needs }) => [name, [...needs]]));
  return steps.length + reordered.length === 0 ? undefined : { steps, needs, staged };
}

/** PostgreSQL servers go first, one step at a time. Then each service follows its dependencies. */
export function stepsOf(plan: ProjectPlan, uploads: Uploads, prunes: boolean): Step[] {
  const servers = changedServers(plan);
  const moving = servers.filter(({ change }) => change === "moves");
  // Every server is tried before the first move pauses the site.
  const ordered = [
    ...servers.flatMap((app) => stepsBeforeMove(app, uploads.servers.get(app.name) ?? {})),
    ...moving.flatMap(moveSteps),
  ];
  const steps: Step[] = ordered.map((step, at) => ({ ...step, after: at === 0 ? [] : [at - 1] }));
  const afterServers = steps.length === 0 ? [] : [steps.length - 1];
  const afterMoves = [steps.findLastIndex(({ action }) => action.type === "move")];
  /** For each application, the steps after which it is ready. */
  const ready = new Map<string, number[]>();
  const add = (step: Step): number[] => [steps.push(step) - 1];
  for (const app of plan.apps) {
    const request = uploads.releases.get(app.name);
    const needed = [...new Set(app.needs.flatMap((name) => ready.get(name) ?? []))];
    const step: Step | undefined = request !== undefined
      ? {
        app: app.name,
        after: [...afterServers, ...needed],
        action: { type: "deploy", request },
        fingerprint: fingerprintOf(app),
      }
      : moving.length > 0
      ? { app: app.name, after: [...afterMoves, ...needed], action: { type: "resume" } }
      : undefined;
    ready.set(app.name, step === undefined ? needed : add(step));
  }
  let after = steps.map((_, at) => at);
  for (const { name: app } of prunes ? plan.orphans : []) {
    after = add({ app, after, action: { type: "undeploy" } });
  }
  return steps;
}

type ServerStep = Omit<Step, "after">;

function stepsBeforeMove(app: PlannedServer, { request, scripts }: UploadedServer): ServerStep[] {
  const { name: service, change, server: { program } } = app;
  const actions: Action[] = [
    ...request === undefined ? [] : [{ type: "deploy", request } as const],
    { type: "await-server" },
  ];
  if (change === "moves") actions.push(setUp(app, "receive"), moveOf(app, "try-move"));
  else if (change === "new") {
    actions.push({ ...setUp(app, "initialize"), ...scripts && { scripts } });
    actions.push({ type: "redirect", service, program }, { type: "record", service });
  } else actions.push(setUp(app, "update"), { type: "record", service });
  return serverSteps(app, actions);
}

function moveSteps(app: PlannedServer): ServerStep[] {
  const record = { type: "record", service: app.name } as const;
  return serverSteps(app, [moveOf(app, "move"), setUp(app, "update"), record]);
}

function serverSteps(app: PlannedServer, actions: readonly Action[]): ServerStep[] {
  const fingerprint = serverFingerprintOf(app);
  return actions.map((action) => ({ app: app.service.server, action, fingerprint }));
}

function setUp({ name, service }: PlannedServer, mode: Action<"set-up">["mode"]): Action<"set-up"> {
  const { encoding, locale, major } = service;
  return { type: "set-up", service: name, mode, encoding, locale, ...major && { major } };
}

function moveOf({ name, server }: PlannedServer, type: "move" | "try-move"): Action {
  const { program, port, movableExtensions } = server;
  return { type, service: name, program, port, extensions: [...movableExtensions] };
}

/**
 * Whether this plan repeats the deploy that the command has just followed to its end: it has no new
 * input, and wants all that was left undone. The command then reports that deploy's outcome, so
 * that a failed step or a one-time service does not run twice.
 */
export async function isRepetition(
  deployment: Deployment,
  plan: ProjectPlan,
  { kind, steps }: OperationView,
): Promise<boolean> {
  const apps = changedApps(plan);
  const servers = changedServers(plan);
  const pruned = deployment.args.isOn("prune") ? plan.orphans : [];
  const wanted = new Map<string, string | undefined>([
    ...apps.map((app) => [app.name, fingerprintOf(app)] as const),
    ...servers.map((app) => [app.service.server, serverFingerprintOf(app)] as const),
    ...pruned.map(({ name }) => [name, undefined] as const),
  ]);
  const given = steps.filter(({ type }) => type !== "resume");
  const hasSameSteps = kind === "deploy" &&
    given.every(({ app, state }) => state === "done" || wanted.has(app)) &&
    [...wanted].every(([app, input]) =>
      given.some((step) => step.app === app && step.fingerprint === input)
    );
  if (!hasSameSteps) return false;
  // A fingerprint omits secrets, which could be guessed from it.
  const compared: ConvertedApplication[] = [...apps, ...servers.map(withWantedSecrets)];
  for (const app of compared) {
    const reply = await sendSecrets(deployment, app, { op: "compare" });
    if (reply?.added.length) return false;
  }
  return true;
}

function fingerprintOf({ release: { request, packed } }: PlannedApp): string {
  return hashOf(new TextEncoder().encode(JSON.stringify([request.application, packed.files.id])));
}

function serverFingerprintOf(
  { service: { encoding, locale, on, scripts } }: PlannedServer,
): string {
  const hashes = scripts.map(({ name, bytes }) => [name, hashOf(bytes)]);
  return hashOf(new TextEncoder().encode(JSON.stringify([encoding, locale, on, hashes])));
}

function changedApps({ apps }: ProjectPlan): PlannedApp[] {
  return apps.filter(({ changes }) => changes.length > 0);
}

function changedServers({ servers }: ProjectPlan): PlannedServer[] {
  return servers.filter(({ change }) => change !== undefined);
}

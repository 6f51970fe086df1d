/** Finds out what a project's deploy would do, and refuses one that cannot succeed. */
import { ClusterError, type Json, type JsonObject } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { jsonEquals } from "../../../cluster/state/store/mod.ts";
import {
  asWritten,
  defaultVolumesOf,
  imagesOf,
  imageSourceName,
  programsOf,
  readApplication,
  withDefaults,
} from "../../../hosting/apps/config/mod.ts";
import { certifiedHosts } from "../../../hosting/routes/mod.ts";
import {
  type AdviceDetails,
  haveSameDigests,
  type ImageConfig,
  type ProjectApp,
  type ProjectHost,
  type ProjectView,
} from "../../../hosting/apps/protocol/mod.ts";
import {
  counted,
  type PlannedRelease,
  type PreparedImage,
  type ReleaseSource,
} from "../../commands/apps/mod.ts";
import { UsageError } from "../../exit_code.ts";
import {
  type Conversion,
  type ConvertedApplication,
  type ConvertOptions,
  convertProject,
  reportLines,
  serverNameOf,
} from "../convert/mod.ts";
import { objectOf } from "../model/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import { findHazards, type Hazard } from "./data_guard.ts";
import {
  applicationOf,
  assumptionsOf,
  deployedNameOf,
  type Deployment,
  errorAbout,
  requestFor,
  sendSecrets,
} from "./deployment.ts";
import type { ProjectImages } from "./images.ts";
import { findOutages } from "./outage_guard.ts";
import { findServerHazards, programsWithData, withoutReplicated } from "./server_guard.ts";
import { compareServers, isReplicated, type PlannedServer, planServer } from "./server_plan.ts";

/** A reason to deploy an application. */
export type Change =
  | "new"
  | "image"
  | "files"
  | "settings"
  | "secrets"
  | "runs again"
  | "redeploy"
  | "forced";

/** An application, and what the deploy would do to it. */
export interface PlannedApp extends ConvertedApplication {
  /** What the cluster has of it. */
  readonly before: ProjectApp | undefined;
  readonly local: ReleaseSource;
  readonly release: PlannedRelease;
  /** The image of each service. */
  readonly images: ReadonlyMap<string, PreparedImage>;
  /** Why it is deployed; empty if it is left alone. */
  readonly changes: readonly Change[];
}

/** What a project's deploy would do. */
export interface ProjectPlan {
  readonly conversion: Conversion;
  /** The replicated services. They are deployed first. */
  readonly servers: readonly PlannedServer[];
  /** The other applications, in the order of the deploy. */
  readonly apps: readonly PlannedApp[];
  /** The deployed applications whose services have left the file. */
  readonly orphans: readonly ProjectApp[];
  /** The hazards that `--allow-empty` and `--allow-change` have accepted. */
  readonly allowed: readonly Hazard[];
  /** For a new project, the others that have the same services. */
  readonly similarProjects: readonly string[];
}

type ComparedApp = ConvertedApplication & { readonly changedSecrets: readonly string[] };

/** The flags that override a refusal, each with that refusal's title. */
const GUARDS = {
  "allow-empty": "a service would start without its data",
  "allow-change": "a change could break a running service",
} as const;

/** The cluster that a project is converted for. */
interface Target {
  readonly view: ProjectView;
  /** The members that `--approve` names. */
  readonly approve: readonly string[];
}

/** Converts a project. A `UsageError` lists all that is refused. */
export function convertOrRefuse(
  project: ComposeProject,
  target?: Target,
  images: Readonly<Record<string, ImageConfig>> = {},
): Conversion {
  const view = target?.view;
  const existingVolumes = (view?.apps ?? [])
    .flatMap((app) => app.volumes.map(({ name }) => ({ application: app.name, name })));
  const canStoreSecrets = view?.canStoreSecrets ?? true;
  const running = (view?.apps ?? [])
    .flatMap(({ live }) => Object.entries(objectOf(live?.application?.["programs"])))
    .filter(([, program]) => !objectOf(program)["once"] && !objectOf(program)["cron"])
    .map(([name]) => name);
  const liveFiles = Object.fromEntries(
    (view?.apps ?? []).map(({ name, live }) => [name, live?.application]),
  );
  const known = {
    images,
    existingVolumes,
    liveFiles,
    programsWithData: programsWithData(view?.apps ?? []),
    restoredApps: view?.restoredApps,
    running,
    canStoreSecrets,
    ...choiceOptionsOf(target),
  };
  const conversion = convertProject(project, known);
  const refused = conversion.findings.filter(({ kind }) => kind === "refused");
  if (refused.length === 0) return conversion;
  throw new UsageError([`Cannot deploy ${project.name}:`, ...reportLines(refused)].join("\n"));
}

function choiceOptionsOf(
  target?: Target,
): Pick<ConvertOptions, "choices" | "hosts" | "undeployed"> {
  if (target === undefined) return { choices: {} };
  const { view } = target;
  const stored = view.apps.flatMap(({ name, choices }) => choices ? [[name, choices]] : []);
  const undeployed = view.apps.filter(({ live, volumes }) => !live && volumes.length > 0)
    .map(({ name }) => name);
  return {
    choices: Object.fromEntries(stored),
    hosts: hostsOf(target),
    undeployed,
  };
}

/** The members that can get a new application. */
function hostsOf({ view: { hosts }, approve }: Target): ProjectHost[] {
  // `--approve` also takes an id, which could be any host's.
  const hasId = approve.some((text) => !hosts.some(({ name }) => name === text));
  return hosts.filter(({ name, isTrusted }) => isTrusted || hasId || approve.includes(name));
}

/** Plans every application of a project. It changes nothing in the cluster. */
export async function planProject(
  deployment: Deployment,
  view: ProjectView,
  images: ProjectImages,
): Promise<ProjectPlan> {
  const { args, project } = deployment;
  const target = { view, approve: args.texts("approve") };
  const draft = convertOrRefuse(project, target, liveImages(project, target));
  checkAllowedNames(deployment, draft);
  checkRoom(draft, view);
  await checkMayPrune(deployment, orphansOf(project, draft, view));
  // The master would refuse these too when the images are looked up, but with less advice.
  checkHazards(
    deployment,
    "allow-empty",
    findHazards(...withoutReplicated(draft.applications, view.apps))
      .filter((each) => !each.canBeAllowed),
  );
  checkHazards(deployment, "allow-empty", findServerHazards(draft, view.apps));
  const changes = await compareServers(deployment, draft, view);
  const configs = await images.resolve(withImages(draft, view)).catch((error) => {
    throw withRenameAdvice(error, orphansOf(project, draft, view));
  });
  const conversion = convertOrRefuse(project, target, configs);
  const compared = await compareSecrets(deployment, withImages(conversion, view));
  const wanted = compared.map((app) => ({ ...app, ...images.imagesOf(app).fields }));
  const hazards = [
    ...findServerHazards(conversion, view.apps),
    ...findHazards(...withoutReplicated(wanted, view.apps)),
  ];
  const outages = findOutages(wanted, view.apps);
  // Outages come first: a forgotten `-f` may cause both, and only their message suggests that.
  checkHazards(deployment, "allow-change", outages);
  checkHazards(deployment, "allow-empty", hazards);
  const servers: PlannedServer[] = [];
  for (const app of conversion.applications.filter(isReplicated)) {
    servers.push(
      await planServer(deployment, { ...app, change: changes.get(app.name) }, view),
    );
  }
  const apps: PlannedApp[] = [];
  const plain = compared.filter(({ server }) => server === undefined);
  const projectHosts = plain.flatMap((app) => certifiedHosts(applicationOf(app)));
  for (const app of plain) {
    apps.push(
      await planApp(deployment, app, view, images, projectHosts).catch((error) => {
        throw errorAbout(app, error);
      }),
    );
  }
  if (project.failover === undefined) checkNoneIsLeftOnOneHost(project, apps);
  return {
    conversion,
    servers,
    apps,
    orphans: orphansOf(project, conversion, view),
    allowed: [...outages, ...hazards],
    similarProjects: view.apps.length === 0 ? await findSimilar(deployment, conversion) : [],
  };
}

/**
 * Refuses to create a volume on one host where it could have a standby, unless the file says so.
 * Neither default is safe: without a standby it is down with its host, and an asynchronous one
 * loses writes. A service that already has volumes keeps what it has.
 */
function checkNoneIsLeftOnOneHost({ name }: ComposeProject, apps: readonly PlannedApp[]): void {
  const undecided = apps.filter(({ name, before, file, release: { plan: { remarks } } }) => {
    // Restored or adopted volumes belong to no project yet, so `before` lacks them.
    const created = remarks.notes.filter((each) =>
      typeof each === "object" && each.code === "VOLUME_FROM_IMAGE"
    );
    const isNew = !before?.volumes.length && created.length === defaultVolumesOf(file).length;
    return isNew && file["standby"] === undefined &&
      remarks.appAdvice[name]?.some((each) =>
        typeof each === "object" && each.code === "STANDBY_MISSING" && each.needs.length === 0
      );
  }).flatMap(({ services }) => services);
  if (undecided.length === 0) return;
  throw new UsageError(
    `Cannot deploy ${name}: the volumes of ${undecided.join(", ")} would be on one host only. ` +
      "Add x-muster: { failover: true } to give each service the best protection that it can " +
      "have, or failover: false to accept that",
  );
}

/** The applications whose images matter, which are those that no server has replaced yet. */
function withImages({ applications }: Conversion, { apps }: ProjectView): ConvertedApplication[] {
  return applications.filter(({ name }) => !apps.some((app) => app.name === name && app.redirect));
}

/**
 * The settings of each service's live image. With them, the first conversion already has the
 * volumes that only the image declares, so that such a service also keeps its image when the tag
 * moves.
 */
function liveImages(project: ComposeProject, target: Target): Record<string, ImageConfig> {
  return Object.fromEntries(
    convertOrRefuse(project, target).applications.flatMap((app) => {
      const before = target.view.apps.find(({ name }) => name === app.name);
      const { image, programImages = {} } = before?.live ?? {};
      return imagesOf(applicationOf(app)).flatMap(({ source, programs }) => {
        const live = [image, ...Object.values(programImages)]
          .find((each) => each?.source === imageSourceName(source));
        return live ? programs.map((service) => [service, live.config]) : [];
      });
    }),
  );
}

function checkAllowedNames({ args }: Deployment, { services }: Conversion): void {
  const names = services.map(({ name }) => name);
  for (const flag of Object.keys(GUARDS)) {
    const unknown = args.texts(flag).find((name) => !names.includes(name));
    if (unknown === undefined) continue;
    throw new UsageError(
      `Invalid --${flag}: there is no service "${unknown}"${suggestion(unknown, names)}`,
    );
  }
}

function checkRoom({ project, applications }: Conversion, { apps, freeApps }: ProjectView): void {
  const placed = apps.filter(({ isDeployed, volumes }) => isDeployed || volumes.length > 0);
  const added = applications.map(deployedNameOf)
    .filter((name) => !placed.some((app) => app.name === name));
  if (added.length <= freeApps) return;
  throw new ClusterError(
    "NO_SPACE",
    `${project} needs ${counted(added.length, "more application")}, and the cluster has room for ` +
      `${freeApps}: undeploy others and delete their volumes, or leave services out`,
  );
}

/** Pruning comes last, so this tries a request that needs the same right and changes nothing. */
async function checkMayPrune(
  { args, session }: Deployment,
  [orphan]: readonly ProjectApp[],
): Promise<void> {
  if (!args.isOn("prune") || orphan === undefined) return;
  await session.ask({ op: "leftovers", app: orphan.name }).catch((error) => {
    if (ClusterError.from(error).code !== "FORBIDDEN") throw error;
    const reason = `Only an admin can undeploy ${orphan.name}: deploy without --prune`;
    throw new ClusterError("FORBIDDEN", reason);
  });
}

function checkHazards(
  { args, project }: Deployment,
  flag: keyof typeof GUARDS,
  hazards: readonly Hazard[],
): void {
  const allowed = args.texts(flag);
  const refused = hazards.filter(({ services, canBeAllowed }) =>
    !canBeAllowed || !services.some((service) => allowed.includes(service))
  );
  if (refused.length === 0) return;
  const lines = refused.map(({ services, effect, remedy }) =>
    `  ${services.join(", ")}: ${effect}. ${remedy}`
  );
  const names = new Set(
    refused.filter((each) => each.canBeAllowed).map(({ services }) => services[0]),
  );
  if (names.size > 0) {
    lines.push(`If that is intended, add --${flag} ${[...names].join()}. No volume is deleted`);
  }
  const title = `Cannot deploy ${project.name}: ${GUARDS[flag]}`;
  throw new UsageError([title, ...lines].join("\n"));
}

/** Learns which secrets have changed, and checks that all of them fit together. */
async function compareSecrets(
  deployment: Deployment,
  applications: readonly ConvertedApplication[],
): Promise<ComparedApp[]> {
  const alongside = { count: 0, bytes: 0 };
  const compared: ComparedApp[] = [];
  for (const app of applications) {
    const reply = await sendSecrets(deployment, app, { op: "compare", alongside }).catch(
      (error) => {
        throw errorAbout(app, error);
      },
    );
    alongside.count += reply?.growth.count ?? 0;
    alongside.bytes += reply?.growth.bytes ?? 0;
    compared.push({ ...app, changedSecrets: reply?.changed ?? [] });
  }
  return compared;
}

async function planApp(
  deployment: Deployment,
  app: ComparedApp,
  view: ProjectView,
  images: ProjectImages,
  projectHosts: string[],
): Promise<PlannedApp> {
  const { args, context, project, session, steps } = deployment;
  const before = view.apps.find(({ name }) => name === app.name);
  const application = applicationOf(app);
  const prepared = images.imagesOf(app);
  const needsHome = defaultVolumesOf(application).length > 0 && !before?.volumes.length;
  const volumeOn = needsHome ? args.text("volume-on") : undefined;
  const local = await steps.LocalFiles.of(application, project.directory, context);
  const packed = prepared.addTo(await local.pack(session.signal));
  const request = {
    ...requestFor(deployment, application),
    ...volumeOn && { volumeOn },
    ...args.isOn("force") && { restartsAll: true as const },
  };
  const plan = await session.ask({
    op: "plan",
    ...request,
    ...assumptionsOf(app),
    ...prepared.fields,
    files: packed.files,
    changedSecrets: [...app.changedSecrets],
    projectHosts,
  });
  // The hazards were checked against `before`, so that release must still be live. From here on,
  // the master detects a concurrent deploy itself, by the rollout number in `plan.after`.
  if (plan.live?.number !== before?.live?.release) {
    throw new ClusterError("ROLLOUT_CONFLICT", `${app.name} has changed meanwhile: deploy again`);
  }
  const release = { request, plan, packed, prepared };
  const changes = differences(release, before, app.changedSecrets);
  if (changes.length === 0) changes.push(...reasonToRepeat(deployment, local, release));
  const byService = new Map(app.services.map((service) => [service, images.imageOf(service)]));
  return { ...app, before, local, release, images: byService, changes };
}

/** What differs from the live release. */
function differences(
  { request, plan: { live, isCurrent }, packed, prepared }: PlannedRelease,
  before: ProjectApp | undefined,
  changedSecrets: readonly string[],
): Change[] {
  if (live === null) return ["new"];
  const changes: Change[] = [];
  // The files include the image's layers, so they can be compared only under the same images.
  if (!haveSameDigests(live, prepared?.fields ?? {})) changes.push("image");
  else if (live.files.id !== packed.files.id) changes.push("files");
  const wanted = { ...withDefaults(readApplication(request.application)) };
  const liveFile = before?.live?.application ?? wanted;
  if (!isCurrent && !jsonEquals(settingsOf(liveFile), settingsOf(wanted))) changes.push("settings");
  if (changedSecrets.length > 0) changes.push("secrets");
  return changes;
}

/** A file without what differs for other reasons: its images, and whether an admin deployed it. */
function settingsOf(file: JsonObject): Json {
  const programs = Object.entries(objectOf(asWritten(file)["programs"]))
    .map(([name, program]) => [name, { ...objectOf(program), image: null }]);
  return { ...file, image: null, programs: Object.fromEntries(programs) };
}

/** Why an application is deployed without such a difference, if it is. */
function reasonToRepeat(
  { args }: Deployment,
  { application }: ReleaseSource,
  { plan }: PlannedRelease,
): Change[] {
  if (programsOf(application).every(({ isOnce }) => isOnce)) return ["runs again"];
  if (!plan.isCurrent) return ["redeploy"];
  return args.isOn("force") ? ["forced"] : [];
}

/** A service whose profile is not enabled is still in the file, and so is no orphan. */
function orphansOf(
  { disabledServices }: ComposeProject,
  { project, applications }: Conversion,
  view: ProjectView,
): ProjectApp[] {
  const disabled = disabledServices.map(plainName);
  const isDisabled = ({ name, live, redirect }: ProjectApp) =>
    [
      name.slice(project.length),
      ...Object.keys(live?.application?.["programs"] ?? {}),
      ...redirect?.program.split("/").slice(1) ?? [],
    ].some((each) => disabled.includes(plainName(each)));
  const wanted = applications.flatMap((app) => [app.name, deployedNameOf(app)]);
  const replacedBy = ({ name }: ProjectApp) =>
    view.apps.find(({ redirect }) => redirect?.server === name);
  return view.apps.filter((app) =>
    app.isDeployed && !wanted.includes(app.name) && !isDisabled(replacedBy(app) ?? app)
  );
}

/** A name without the characters that may differ between a service and its program. */
function plainName(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9]/g, "");
}

/** After a rename, the service's old application still has its domain and its ports. */
function withRenameAdvice(error: unknown, orphans: readonly ProjectApp[]): unknown {
  if (!(error instanceof ClusterError)) return error;
  const { rivals = [] }: AdviceDetails = error.details ?? {};
  const rival = orphans.find(({ name }) => rivals.includes(name))?.name;
  if (rival === undefined) return error;
  return new UsageError(
    `${error.message}\n${rival} has left the file. After a rename, add application: ${rival} to ` +
      `the service in x-muster. Otherwise first run muster undeploy ${rival}`,
  );
}

/** A project gets a new name when its directory or `name:` changes, perhaps by accident. */
async function findSimilar(
  { session }: Deployment,
  { project, applications }: Conversion,
): Promise<string[]> {
  const stateful = applications.filter(({ file }) => file["volumes"] !== undefined);
  if (stateful.length === 0) return [];
  const { volumes } = await session.ask({ op: "volumes" });
  const projects = new Set(volumes.flatMap((volume) => volume.project ?? []));
  // A purged project counts as new, even once a restore has brought back its volumes.
  projects.delete(project);
  return [...projects].filter((other) =>
    stateful.map(({ name }) => other + name.slice(project.length)).every((name) =>
      volumes.some(({ app }) => app === name || app === serverNameOf(name))
    )
  );
}

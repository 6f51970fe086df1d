/** A project's plan, as data for `--json` and as text. */
import {
  type AppProgram,
  imageFor,
  isSupervised,
  programsOf,
} from "../../../hosting/apps/config/mod.ts";
import { type ProjectApp, type Remark, remarkText } from "../../../hosting/apps/protocol/mod.ts";
import { formatTable, sanitize } from "../../terminal/mod.ts";
import {
  type Conversion,
  type ConvertedService,
  type Finding,
  optionLine,
  type Protection,
  reportLines,
} from "../convert/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import { remarkInComposeTerms } from "./advice.ts";
import { returningVolumes } from "./data_guard.ts";
import { applicationOf } from "./deployment.ts";
import { hostLossOf, isInProject, withDependencies } from "./host_loss.ts";
import { REPLICATED_HOSTS } from "./limits.ts";
import type { PlannedApp, ProjectPlan } from "./plan.ts";
import {
  moveLine,
  type MoveReport,
  movesOf,
  serverFacts,
  serverNotes,
  serverWarnings,
} from "./server_report.ts";

/** A row of the plan. The optional fields need a cluster. */
interface ServiceReport extends ConvertedService {
  readonly changes?: readonly string[];
  readonly digest?: string | undefined;
  readonly ifHostFails?: string;
}

/** All that the plan says. It has no variables, commands or secrets. */
export interface PlanReport {
  readonly moves: readonly MoveReport[];
  readonly services: readonly ServiceReport[];
  readonly findings: readonly Finding[];
  /** What the deploy does. */
  readonly facts: readonly string[];
  /** What the user has to decide. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  /** How to survive the loss of a host. */
  readonly advice: readonly string[];
}

const PRIVATE_PORTS =
  "Processes on the hosts that run outside an image can reach the private ports";

const PROTECTIONS: Readonly<Record<Protection, string>> = {
  "replicated": "Replicated PostgreSQL, so a failover loses no commit",
  "waiting standby": "Responses wait for a standby, so a failover loses no acknowledged file",
  "asynchronous standby": "An asynchronous standby, so a failover loses the latest writes",
  "none": "No standby has a copy of its volumes",
};

/** The report of a dry run without a cluster. */
export function conversionReport(project: ComposeProject, conversion: Conversion): PlanReport {
  const { services, findings } = conversion;
  const volumes = services.flatMap(({ name, volumes }) =>
    volumes.map((volume) => `${name}: The volume ${volume.name} is at ${volume.path}`)
  );
  return {
    moves: [],
    services,
    findings,
    facts: [...volumes, ...protectionFacts(services), ...projectFacts(conversion)],
    notes: project.notes ?? [],
    warnings: [],
    advice: [],
  };
}

/** The report of a plan. Except in a dry run, it has remarks only on the services that change. */
export function planReport(
  project: ComposeProject,
  plan: ProjectPlan,
  flags: { readonly isDryRun: boolean; readonly prunes: boolean },
): PlanReport {
  const { conversion, apps, servers } = plan;
  const shown = apps.filter(({ changes }) =>
    flags.isDryRun || changes.some((each) => each !== "runs again")
  );
  const shownServers = servers.filter(({ change }) => flags.isDryRun || change !== undefined);
  const named = [...shown, ...shownServers].flatMap(({ services }) => services);
  const quiet = conversion.services.map(({ name }) => name).filter((name) => !named.includes(name));
  // Advice on host loss is for new services, and for those with a standby (a copy of their volumes
  // on another member): that is of little use if a database that they depend on has none.
  const advised = shown.filter(({ changes, file }) =>
    flags.isDryRun || changes.includes("new") || file["standby"]
  );
  const hasNew = apps.some(({ before }) => before?.live === undefined);
  const restarts = apps.filter((app) =>
    app.before?.live && app.changes.length > 0 && stopsFirst(app)
  )
    .flatMap(({ services }) => services);
  return {
    moves: servers.flatMap((server) => movesOf(server, restarts)),
    services: conversion.services.map((service) => rowOf(service, plan)),
    findings: conversion.findings.filter(({ service }) =>
      named.length > 0 && !quiet.includes(service)
    ),
    facts: [
      ...servers.flatMap((server) => serverFacts(server, flags.isDryRun)),
      ...newVolumeFacts(shown),
      ...protectionFacts(conversion.services.filter(({ name }) => named.includes(name))),
      ...remarks(shown, pauseFacts),
      ...remarks(apps, keptImageFacts),
      ...hasNew || flags.isDryRun ? projectFacts(conversion) : [],
      ...flags.prunes ? plan.orphans.map((app) => orphanLine(app, "will be undeployed")) : [],
    ],
    notes: [
      ...project.notes ?? [],
      ...servers.flatMap((server) => serverNotes(server, flags.isDryRun)),
      ...remarks(shown, notesOn),
      ...flags.prunes
        ? []
        : plan.orphans.map((app) => orphanLine(app, "stays deployed until --prune")),
    ],
    warnings: [
      ...plan.similarProjects.map((other) =>
        `${conversion.project} is a new project, and starts without data. To update ${other}, ` +
        `which has the same services, use --project ${other}`
      ),
      ...plan.allowed.map(({ services, effect }) => `${services.join(", ")}: ${effect}`),
      ...servers.flatMap(serverWarnings),
      ...remarks(shown, (app) => [...app.release.plan.remarks.warnings, ...uncheckedVolumes(app)]),
    ],
    advice: adviceOn(withDependencies(advised, plan), plan),
  };
}

function rowOf(service: ConvertedService, plan: ProjectPlan): ServiceReport {
  const app = plan.apps.find(({ name }) => name === service.application);
  const server = plan.servers.find(({ name }) => name === service.application);
  return {
    ...service,
    changes: app?.changes ?? (server?.change ? [server.change] : []),
    digest: app?.images.get(service.name)?.image.digest,
    ifHostFails: hostLossOf(service, plan),
  };
}

/** Any pause of the site, a table of the services, and then the remarks. */
export function planLines(report: PlanReport): string[] {
  const { moves, services, findings, facts, notes, warnings, advice } = report;
  const header = ["SERVICE", "IMAGE", "ADDRESS"];
  if (services[0]?.changes) header.push("CHANGE", "IF A HOST FAILS");
  const rows = services.map(({ name, image, server, addresses, changes, ifHostFails = "" }) =>
    [
      name,
      server ? "(muster postgres)" : image.replace(/(@sha256:\w{12})\w+/, "$1"),
      addresses.map(({ address }) => address).join(" ") || "-",
      ...changes ? [changes.join(", ") || "none", ifHostFails] : [],
    ].map(sanitize)
  );
  const paragraphs = [
    moves.map(moveLine),
    formatTable([header, ...rows]).split("\n"),
    [...facts, ...reportLines(findings.filter(({ kind }) => kind !== "note"))],
    [
      ...reportLines(findings.filter(({ kind }) => kind === "note")),
      ...notes.map((note) => `Note: ${note}`),
      ...warnings.map((warning) => `Warning: ${warning}`),
    ],
    advice.length === 0
      ? []
      : ["To survive the loss of a host:", ...advice.map((line) => `  ${line}`)],
  ];
  return paragraphs.flatMap((lines) => lines.length === 0 ? [] : [...lines, ""]);
}

/** Services with the same remark share a line. A remark on one program names only that. */
function remarks(
  apps: readonly PlannedApp[],
  remarksOn: (app: PlannedApp) => readonly Remark[],
): string[] {
  const all = apps.flatMap((app) =>
    remarksOn(app).map((each) => ({
      services: typeof each === "object" && "program" in each ? [each.program] : app.services,
      text: remarkInComposeTerms(each, app.services[0] as string),
    }))
  ).filter(({ text }) => text !== "");
  return Array.from(
    Map.groupBy(all, ({ text }) => text),
    ([text, alike]) =>
      `${[...new Set(alike.flatMap(({ services }) => services))].join(", ")}: ${text}`,
  );
}

function adviceOn(apps: readonly PlannedApp[], plan: ProjectPlan): string[] {
  const aboutCluster = apps.flatMap((app) => app.release.plan.remarks.clusterAdvice);
  const aboutServices = remarks(apps, (app) => [
    ...withReplicationAdvice(app, plan),
    ...imageVolumeAdvice(app, plan),
  ]);
  // A service may use applications outside the project, which have their own `services.json`.
  const aboutOthers = apps.flatMap((app) => Object.entries(app.release.plan.remarks.appAdvice))
    .filter(([name]) => !isInProject(name, plan))
    .flatMap(([, advice]) => advice);
  return [
    ...new Set(aboutCluster.map(remarkText)),
    ...aboutServices,
    ...new Set(aboutOthers.map(remarkText)),
  ];
}

/**
 * The master's advice. For PostgreSQL, `replicated` takes the place of a standby. Two replicas of a
 * data store would not share their data.
 */
function withReplicationAdvice(app: PlannedApp, { conversion }: ProjectPlan): readonly Remark[] {
  const services = conversion.services.filter((each) => each.application === app.name);
  const hasStore = services.some(({ isDataStore }) => isDataStore);
  const advice = (app.release.plan.remarks.appAdvice[app.name] ?? [])
    .filter((each) => !hasStore || typeof each === "string" || each.code !== "REPLICA_MISSING");
  const [service, other] = services;
  if (!service?.isPostgres || service.volumes.length === 0 || other !== undefined) return advice;
  return [
    `Add x-muster: { ${service.name}: { replicated: true } } for a failover that loses no commit; ` +
    `that needs ${REPLICATED_HOSTS} hosts`,
    ...advice.filter((each) => typeof each === "string" || each.code !== "STANDBY_MISSING"),
  ];
}

/** Advice for a service whose only volumes come from its image, and so are not in the file. */
function imageVolumeAdvice(app: PlannedApp, { conversion }: ProjectPlan): string[] {
  const [service] = conversion.services.filter(({ application }) => application === app.name);
  if (service === undefined || service.volumes.length === 0 || app.file["standby"]) return [];
  if (service.volumes.some(({ kind }) => kind !== "image")) return [];
  const paths = service.volumes.map(({ path }) => path).join(", ");
  const line = optionLine(service.name, `ephemeral: [${paths}]`);
  return [`Only its image's VOLUME ties it to one host. If it can lose that data, add ${line}`];
}

function protectionFacts(services: readonly ConvertedService[]): string[] {
  const withData = services.filter(({ server, volumes }) => server || volumes.length > 0);
  return Array.from(
    Map.groupBy(withData, ({ protection }) => protection),
    ([kind, alike]) => `${alike.map(({ name }) => name).join(", ")}: ${PROTECTIONS[kind]}`,
  );
}

function newVolumeFacts(apps: readonly PlannedApp[]): string[] {
  const volumes = apps.flatMap((app) =>
    notesOn(app).flatMap((note) =>
      typeof note === "object" && note.code === "VOLUME_FROM_IMAGE"
        ? { member: note.member, name: `${app.name}/${note.volume}` }
        : []
    )
  );
  return Array.from(
    Map.groupBy(volumes, ({ member }) => member),
    ([member, own]) => `New volumes on ${member}: ${own.map(({ name }) => name).join(", ")}`,
  );
}

function notesOn(app: PlannedApp): Remark[] {
  return [...app.release.plan.remarks.notes, ...app.release.packed.notes];
}

function stopsFirst(app: PlannedApp): boolean {
  return restartedPrograms(app).some(({ plan }) => plan.replace !== undefined);
}

function restartedPrograms(app: PlannedApp): AppProgram[] {
  const { kept = [] } = app.release.plan;
  return programsOf(applicationOf(app)).filter(({ plan }) => !kept.includes(plan.name));
}

function pauseFacts(app: PlannedApp): string[] {
  const { kept = [] } = app.release.plan;
  const names = restartedPrograms(app).some(isSupervised) ? kept.join(", ") : undefined;
  return [
    ...kept.length === 0 ? [] : [names ? `Not restarted: ${names}` : "Changed without a restart"],
    ...stopsFirst(app)
      ? ["A deploy pauses it, since the old release stops before the new one starts"]
      : [],
  ];
}

function keptImageFacts(app: PlannedApp): string[] {
  const isHeldBack = [...app.images].some(([service, { isKept }]) => {
    const written = String(imageFor(applicationOf(app), service)?.source);
    return isKept && !written.includes("@");
  });
  return isHeldBack ? ["The tag keeps its image; --pull looks for a newer one"] : [];
}

function projectFacts({ services, leftOut }: Conversion): string[] {
  const hasPrivate = services.some(({ addresses }) => addresses.some(({ isPublic }) => !isPublic));
  return [
    ...leftOut.length > 0 ? [`x-muster leaves out ${leftOut.join(", ")}`] : [],
    ...hasPrivate ? [PRIVATE_PORTS] : [],
  ];
}

function orphanLine({ name, volumes }: ProjectApp, fate: string): string {
  return `${name} has left the file, and ${fate}${volumes.length > 0 ? "; its volumes stay" : ""}`;
}

/** Warns of volumes that return into use: no live release has their settings to compare with. */
function uncheckedVolumes({ file, before }: PlannedApp): string[] {
  return returningVolumes(file, before).map(({ name }) =>
    `The volume ${name} is used again, as an earlier deploy left it. Edits since then are not ` +
    "checked: with another data directory, the service starts empty"
  );
}

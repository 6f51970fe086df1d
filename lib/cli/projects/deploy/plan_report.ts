/** A project's plan, as data for `--json` and as text. */
import type { ProjectApp } from "../../../hosting/apps/protocol/mod.ts";
import { formatTable, sanitize } from "../../terminal/mod.ts";
import {
  type Conversion,
  type ConvertedService,
  type Finding,
  reportLines,
} from "../convert/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import { isAboutCluster, noteInComposeTerms } from "./advice.ts";
import { returningVolumes } from "./data_guard.ts";
import type { PlannedApp, ProjectPlan } from "./plan.ts";

/** A row of the plan. The optional fields need a cluster. */
interface ServiceReport extends ConvertedService {
  readonly changes?: readonly string[];
  readonly digest?: string | undefined;
  readonly ifHostFails?: string;
}

/** All that the plan says. It has no variables, commands or secrets. */
export interface PlanReport {
  readonly services: readonly ServiceReport[];
  readonly findings: readonly Finding[];
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  /** How to survive the loss of a host. */
  readonly advice: readonly string[];
}

const PRIVATE_PORTS = "Any process on the cluster's hosts can reach the private ports";

/** The report of a dry run without a cluster. */
export function conversionReport(project: ComposeProject, conversion: Conversion): PlanReport {
  const { services, findings } = conversion;
  const volumes = services.flatMap(({ name, volumes }) =>
    volumes.map((volume) => `${name}: The volume ${volume.name} is at ${volume.path}`)
  );
  return {
    services,
    findings,
    notes: [...project.notes ?? [], ...volumes, ...projectNotes(conversion)],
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
  const { conversion, apps } = plan;
  const shown = apps.filter(({ changes }) =>
    flags.isDryRun || changes.some((each) => each !== "runs again")
  );
  const quiet = apps.filter((app) => !shown.includes(app)).flatMap(({ services }) => services);
  const hasNew = apps.some(({ before }) => before?.live === undefined);
  return {
    services: apps.flatMap((app) =>
      conversion.services.filter(({ application }) => application === app.name).map((service) => ({
        ...service,
        changes: app.changes,
        digest: app.release.prepared?.image.digest,
        ifHostFails: hostLossOf(service, app),
      }))
    ),
    findings: conversion.findings.filter(({ service }) =>
      shown.length > 0 && !quiet.includes(service)
    ),
    notes: [
      ...project.notes ?? [],
      ...remarks(shown, notesOn),
      ...remarks(apps, keptImageNotes),
      ...hasNew || flags.isDryRun ? projectNotes(conversion) : [],
      ...plan.orphans.map((orphan) => orphanNote(orphan, flags.prunes)),
    ],
    warnings: [
      ...plan.similarProjects.map((other) =>
        `${conversion.project} is a new project, and starts without data. To update ${other}, ` +
        `which has the same services, use --project ${other}`
      ),
      ...plan.allowed.map(({ services, text }) => `${services.join(", ")}: ${text.split(". ")[0]}`),
      ...remarks(shown, (app) => [...app.release.plan.warnings ?? [], ...uncheckedVolumes(app)]),
    ],
    advice: adviceOn(shown.filter(({ changes }) => flags.isDryRun || changes.includes("new"))),
  };
}

/** A table of the services, and then the remarks. */
export function planLines({ services, findings, notes, warnings, advice }: PlanReport): string[] {
  const header = ["SERVICE", "IMAGE", "ADDRESS"];
  if (services[0]?.changes) header.push("CHANGE", "IF ITS HOST FAILS");
  const rows = services.map(({ name, image, addresses, changes, ifHostFails = "" }) =>
    [
      name,
      image.replace(/(@sha256:\w{12})\w+/, "$1"),
      addresses.map(({ address }) => address).join(" ") || "-",
      ...changes ? [changes.join(", ") || "none", ifHostFails] : [],
    ].map(sanitize)
  );
  const paragraphs = [
    formatTable([header, ...rows]).split("\n"),
    [
      ...reportLines(findings),
      ...notes.map((note) => `Note: ${note}`),
      ...warnings.map((warning) => `Warning: ${warning}`),
    ],
    advice.length === 0
      ? []
      : ["To survive the loss of a host:", ...advice.map((line) => `  ${line}`)],
  ];
  return paragraphs.flatMap((lines) => lines.length === 0 ? [] : [...lines, ""]);
}

/** Services with the same remark share a line. */
function remarks(
  apps: readonly PlannedApp[],
  linesOf: (app: PlannedApp) => readonly string[],
): string[] {
  const all = apps.flatMap((app) =>
    linesOf(app).map((line) => ({ app, text: noteInComposeTerms(line, app.services[0] as string) }))
  ).filter(({ text }) => text !== "");
  return Array.from(
    Map.groupBy(all, ({ text }) => text),
    ([text, alike]) =>
      `${[...new Set(alike.flatMap(({ app }) => app.services))].join(", ")}: ${text}`,
  );
}

function adviceOn(apps: readonly PlannedApp[]): string[] {
  const adviceOf = ({ release }: PlannedApp) => release.plan.hostLoss?.advice ?? [];
  return [
    ...new Set(apps.flatMap(adviceOf).filter(isAboutCluster)),
    ...remarks(apps, (app) => adviceOf(app).filter((line) => !isAboutCluster(line))),
  ];
}

/** The master's notes name each new volume, with its member. */
function notesOn({ release: { plan, packed } }: PlannedApp): string[] {
  return [...plan.notes, ...packed.notes];
}

function keptImageNotes({ file, release: { prepared } }: PlannedApp): string[] {
  const isHeldBack = prepared?.isKept || prepared?.image.source.includes("@");
  if (!isHeldBack || String(file["image"]).includes("@")) return [];
  return ["The tag keeps its image; --pull looks for a newer one"];
}

function projectNotes({ services, leftOut }: Conversion): string[] {
  const addresses = services.flatMap(({ addresses }) => addresses);
  const notes = leftOut.length === 0 ? [] : [`x-muster leaves out ${leftOut.join(", ")}`];
  if (addresses.some(({ isPublic }) => !isPublic)) notes.push(PRIVATE_PORTS);
  return notes;
}

function orphanNote({ name, volumes }: ProjectApp, prunes: boolean): string {
  const fate = prunes ? "will be undeployed" : "stays deployed until --prune";
  return `${name} has left the file, and ${fate}${volumes.length > 0 ? "; its volumes stay" : ""}`;
}

/**
 * No live release says with which settings these volumes were used, so the guards cannot compare.
 */
function uncheckedVolumes({ file, before }: PlannedApp): string[] {
  return returningVolumes(file, before).map(({ name }) =>
    `The volume ${name} is used again, as an earlier deploy left it. Edits since then are not ` +
    "checked: with another data directory, the service starts empty"
  );
}

function hostLossOf(
  { program, runsOnce }: ConvertedService,
  { release, file }: PlannedApp,
): string {
  if (runsOnce) return "-";
  const effects = (release.plan.hostLoss?.risks ?? [])
    .filter(({ programs }) => programs.includes(program)).map(({ effect }) => effect);
  if (effects.includes("stops")) {
    return file["standby"] ? "stops, until its standby is ready" : "stops";
  }
  if (effects.includes("pauses")) {
    return file["standby"] ? "fails over, without the latest writes" : "moves after a pause";
  }
  const isPlaced = release.plan.members.some(({ programs, isAway }) =>
    !isAway && programs.includes(program)
  );
  return isPlaced ? "keeps running" : "-";
}

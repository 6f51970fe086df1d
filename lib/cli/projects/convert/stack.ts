/** The input of every stage of a conversion: the Compose project, its images and the cluster. */
import type { ImageConfig } from "../../../hosting/apps/protocol/mod.ts";
import { type ComposeService, type Finding, type Report, reporter } from "../model/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import type { ConvertOptions } from "./conversion.ts";
import { fieldOf } from "./values.ts";

/** A service that is being converted. */
export interface Service extends ComposeService {
  /** Its image's settings, if they are known. */
  readonly config: ImageConfig | undefined;
  /** Records a finding: that one of its settings is ignored, needs a note, or is refused. */
  readonly report: Report;
}

/** A project that is being converted. */
export interface Stack extends ConvertOptions {
  readonly project: ComposeProject;
  /** The services to deploy, sorted by name. */
  readonly services: readonly Service[];
  /** The other services. */
  readonly absent: readonly Service[];
  /** All findings so far. */
  readonly findings: Finding[];
  /** Records a finding about the project. */
  readonly report: Report;
}

/** Starts a conversion. */
export function stackOf(project: ComposeProject, options: ConvertOptions): Stack {
  const findings = [...project.findings];
  const all = project.services.map((service) => ({
    ...service,
    config: fieldOf(options.images, service.name),
    report: service.options.replicated
      ? onlyRefusals(reporter(findings, service.name))
      : reporter(findings, service.name),
  }));
  const services = all.filter(({ state }) => state === "deployed");
  const absent = all.filter(({ state }) => state !== "deployed");
  return { ...options, project, services, absent, findings, report: reporter(findings, "") };
}

/** A replicated service has no container, so the usual remarks on that would mislead. */
function onlyRefusals(report: Report): Report {
  return (kind, setting, text) => kind === "refused" ? report(kind, setting, text) : undefined;
}

/** The words of a service's own `entrypoint` and `command`. */
export function ownWordsOf({ entrypoint = [], command }: Service): string[] {
  return [...entrypoint, ...command];
}

/** Whether `service` lists `other` in its `depends_on`. */
export function dependsOn(service: Service, other: Service): boolean {
  return service.dependsOn.has(other.name);
}

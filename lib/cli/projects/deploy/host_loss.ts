/**
 * Says what the loss of a host would do to a service. The master forecasts each application alone,
 * perhaps before those that it depends on exist, so the effects are combined here.
 */
import type { ConvertedService } from "../convert/mod.ts";
import { deployedNameOf } from "./deployment.ts";
import type { PlannedApp, ProjectPlan } from "./plan.ts";

/**
 * From the worst down. `idle`: no member runs it, as after `muster stop`. `waits`: it stops, until
 * its standby (a copy of its volumes) is filled.
 */
const EFFECTS = ["idle", "stops", "waits", "pauses"] as const;

/** What the worst loss of one host would do to a service, or to a program in `uses`. */
interface Loss {
  readonly name: string;
  readonly effect: typeof EFFECTS[number];
}

/** The plan's entry for a service: its own fate, unless that of a dependency is worse. */
export function hostLossOf(service: ConvertedService, plan: ProjectPlan): string {
  if (service.runsOnce) return "-";
  const needed = plan.conversion.services.filter(({ name }) => service.dependencies.includes(name));
  const own = ownLosses(service, plan);
  const others = [
    ...needed.flatMap((each) => ownLosses(each, plan)),
    ...[service, ...needed].flatMap((each) => outsideLosses(each, plan)),
  ];
  const worst = EFFECTS.find((effect) =>
    [...own, ...others].some((each) => each.effect === effect)
  );
  const causes = new Set(others.filter(({ effect }) => effect === worst).map(({ name }) => name));
  if (worst === undefined || own.some(({ effect }) => effect === worst)) {
    const app = appOf(service, plan);
    if (app !== undefined) return ownText(service, app, worst);
    return worst === "pauses" ? "fails over, and loses no commit" : "stops";
  }
  const names = [...causes].join(", ");
  if (worst === "idle") {
    return `needs ${names}, which ${causes.size > 1 ? "are" : "is"} not running`;
  }
  if (worst === "waits") return `stops with ${names}, until that standby is ready`;
  return `${worst} with ${names}`;
}

/** These applications, and those of the services that they depend on. */
export function withDependencies(apps: readonly PlannedApp[], plan: ProjectPlan): PlannedApp[] {
  const names = plan.conversion.services
    .filter(({ application }) => apps.some(({ name }) => name === application))
    .flatMap(({ name, dependencies }) => [name, ...dependencies]);
  return plan.apps.filter(({ services }) => services.some((name) => names.includes(name)));
}

function ownText(
  { program, protection, savesRarely }: ConvertedService,
  { release, file }: PlannedApp,
  effect: Loss["effect"] | undefined,
): string {
  if (effect === "idle") return "is not running";
  if (effect === "stops") return "stops";
  if (effect === "waits") return "stops, until its standby is ready";
  if (effect === "pauses") {
    if (protection === "waiting standby") return "fails over, and loses no acknowledged file";
    const lost = savesRarely ? "the writes since its last save" : "the latest writes";
    return file["standby"] ? `fails over, without ${lost}` : "moves after a pause";
  }
  const isPlaced = release.plan.members.some(({ programs, isAway }) =>
    !isAway && programs.includes(program)
  );
  return isPlaced ? "keeps running" : "-";
}

function ownLosses(service: ConvertedService, plan: ProjectPlan): Loss[] {
  const app = appOf(service, plan);
  if (app === undefined) {
    const server = plan.servers.find(({ name }) => name === service.application);
    return [{ name: service.name, effect: server?.canFailOver ? "pauses" : "stops" }];
  }
  const { release, file } = app;
  if (release.plan.hostLoss.idle?.includes(`${app.name}/${service.program}`)) {
    return [{ name: service.name, effect: "idle" }];
  }
  return release.plan.hostLoss.risks
    .filter(({ programs }) => programs.includes(service.program))
    .map(({ effect }) => ({
      name: service.name,
      effect: effect === "stops" && file["standby"] ? "waits" : effect,
    }));
}

/** Risks from other projects only: inside one, the master just guesses what a service needs. */
function outsideLosses(service: ConvertedService, plan: ProjectPlan): Loss[] {
  return (appOf(service, plan)?.release.plan.hostLoss.risks ?? [])
    .flatMap(({ effect, uses }) => uses.map((name) => ({ name, effect })))
    .filter(({ name }) => !isInProject(name.split("/")[0] ?? "", plan));
}

/** Whether an application is one of the file's, or the server of one. */
export function isInProject(name: string, { conversion }: ProjectPlan): boolean {
  return conversion.applications.some((app) => app.name === name || deployedNameOf(app) === name);
}

/** A replicated service has none. */
function appOf({ application }: ConvertedService, { apps }: ProjectPlan): PlannedApp | undefined {
  return apps.find(({ name }) => name === application);
}

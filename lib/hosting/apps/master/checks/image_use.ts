/**
 * Checks a deploy's `services.json` against the configuration of its container image, such as
 * `VOLUME`, `EXPOSE` and `ENTRYPOINT`.
 */
import { ClusterError, isLoopback, isWithin } from "../../../../base/core/mod.ts";
import type { ProgramPlan } from "../../../workers/mod.ts";
import {
  type Application,
  type AppProgram,
  imageFor,
  isSupervised,
  keptPathsOf,
  privatePortsOf,
  programsOf,
  publishedPortsOf,
  volumeMountsOf,
} from "../../config/mod.ts";
import {
  type Advice,
  type ImageConfig,
  onlyPortOf,
  type Remark,
  stopSignalOf,
  throughEntrypoint,
} from "../../protocol/mod.ts";

/**
 * Returns notes on what may not work as it does in Docker.
 *
 * @param key says which of the application's images has that `config`: see `NamedImage.key`.
 * @throws {ClusterError} `BAD_REQUEST` if the application cannot work, or would lose data.
 */
export function checkImageUse(
  application: Application,
  config: ImageConfig,
  key?: string,
): Remark[] {
  if (application.image === undefined) return [];
  const names = imageFor(application, key)?.programs ?? [];
  for (const name of names.length > 0 ? names : [undefined]) {
    checkImageVolumes(application, name, config);
  }
  const programs = programsOf(application).filter(({ plan }) => names.includes(plan.name));
  const plans = programs.map(({ plan }) => plan);
  for (const plan of plans) {
    if (throughEntrypoint(config, plan.command, plan.entrypoint).length === 0) {
      const why = plan.entrypoint
        ? 'its "entrypoint" is empty'
        : "the image has no ENTRYPOINT or CMD";
      const text = `programs.${plan.name} needs a "command"`;
      throw refusal(`${text}: ${why}`, { code: "COMMAND_MISSING", program: plan.name, text });
    }
    if (plan.http || plan.tcp) checkPort(application, plan.name, config);
    for (const port of plan.ports?.numbers ?? []) checkUnshadowed(application, plan.name, port);
  }
  const published = publishedPortsOf(application).filter(({ bind }) =>
    key === undefined && !isLoopback(bind)
  )
    .map(({ program, port }) =>
      `${program} is published on port ${port} of every host, for anyone who can reach it`
    );
  const unchecked = config.hasHealthcheck ? healthcheckNotes(application, programs) : [];
  return [...plans.flatMap((plan) => notesOn(plan, config)), ...unchecked, ...published];
}

/**
 * Requires each `VOLUME` of the image to be in a volume or a mount, or to be declared `ephemeral`.
 */
function checkImageVolumes(
  application: Application,
  program: string | undefined,
  config: ImageConfig,
): void {
  const mounted = volumeMountsOf(application, program);
  const lost = keptPathsOf(application, program, config.volumes)
    .filter((path) => !mounted.some((volume) => isWithin(path, volume.path)));
  if (lost.length === 0) return;
  const first = JSON.stringify(lost[0]);
  const { image, volumes } = application.programs[program ?? ""] ?? {};
  const remedy = volumes
    ? `a volume at ${first} to programs.${program}.volumes`
    : `"volumes": {"data": {"path": ${first}}}`;
  throw refusal(
    `The image ${image ? `of ${program} ` : ""}keeps data in ${lost.join(" and ")}, which every ` +
      `restart would discard: add ${remedy}, or if that data may be lost, "ephemeral": [${first}]`,
  );
}

/** Requires a known port to listen on, which is not also the `tcp` port of another program. */
function checkPort(application: Application, name: string, config: ImageConfig): void {
  const listen = application.programs[name]?.["listen"] ?? onlyPortOf(config);
  if (listen === undefined) {
    const exposed = config.ports.join(" and ") || "no port";
    const text = `programs.${name} needs "listen"`;
    const reason = `${text}, the port that it listens on: the image exposes ${exposed}`;
    throw refusal(reason, { code: "LISTEN_MISSING", program: name, text });
  }
  checkUnshadowed(application, name, Number(listen));
}

function checkUnshadowed(application: Application, name: string, listen: number): void {
  const shadowed = privatePortsOf(application)
    .find(({ program, port }) => port === listen && program !== `${application.name}/${name}`);
  if (shadowed === undefined) return;
  throw refusal(
    `programs.${name} listens on ${listen}, so it could not reach ${shadowed.program}: give that ` +
      'another "tcp" port',
  );
}

function notesOn(plan: ProgramPlan, config: ImageConfig): string[] {
  const { name, command, stopSignal, supervision: { protocol } } = plan;
  const notes: string[] = [];
  if (config.stopSignal !== "" && !stopSignal && !stopSignalOf(config)) {
    notes.push(`${name} is stopped with SIGTERM: STOPSIGNAL ${config.stopSignal} is not supported`);
  }
  if (protocol === "messages" && command.length === 0 && config.ports.length > 0) {
    notes.push(`${name} must speak the worker protocol: if it is a server, add "http" or "tcp"`);
  }
  return notes;
}

/** Names the servers and daemons that have no check in place of the image's `HEALTHCHECK`. */
function healthcheckNotes(application: Application, programs: readonly AppProgram[]): Advice[] {
  return programs.filter(isSupervised).flatMap(({ plan }) => {
    const { name, http, tcp, check, healthcheck, supervision: { protocol } } = plan;
    if (protocol !== "none" || plan.static || http?.health || check || healthcheck) return [];
    const listens = http ?? tcp ?? application.programs[name]?.["listen"];
    const readyOnceIt = listens ? "listens" : "runs";
    const text = `${name} counts as ready once it ${readyOnceIt}, since the image's ` +
      'HEALTHCHECK is ignored: give it a "healthcheck"';
    return { code: "HEALTHCHECK_IGNORED", program: name, readyOnceIt, text };
  });
}

function refusal(reason: string, advice?: Advice): ClusterError {
  return new ClusterError("BAD_REQUEST", reason, advice && { details: { advice } });
}

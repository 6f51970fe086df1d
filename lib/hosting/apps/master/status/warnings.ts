/** What is valid in an application's file, but probably a mistake. A warning refuses nothing. */
import { autoHosts } from "../../certificate_users.ts";
import {
  type Application,
  type AppProgram,
  foreignSyntaxWarnings,
  hasImageUsers,
  imageFor,
  isSupervised,
  programsOf,
  schedulerAdvice,
  usedImageFor,
  volumePathWarnings,
  type WithImages,
} from "../../config/mod.ts";
import { entryOf, isEligible, type Placement } from "../../placement/mod.ts";
import {
  type Advice,
  APPEND_ONLY_STEPS,
  type ReleaseImage,
  type Remark,
} from "../../protocol/mod.ts";
import { kindOf } from "../../volumes/mod.ts";
import { publicPathWarnings } from "../checks/mod.ts";
import type { Host } from "../members/mod.ts";

/** An application's warnings. Read-only users see them, so none quotes a program's command. */
export function warningsOf(
  application: Application,
  hosts: readonly Host[],
  placement: Placement | undefined,
  awaitsHosts = false,
): Remark[] {
  return programsOf(application).filter(isSupervised).flatMap((program) => {
    const warnings = [
      volumeWarning(application, program),
      schedulerWarning(application, program, hosts),
      !awaitsHosts && replicaWarning(program, placement),
    ].flatMap((warning) => warning ? `${application.name}/${program.plan.name} ${warning}` : []);
    return [...warnings, ...celeryWarnings(application, program)];
  }).concat(
    volumePathWarnings(application.volumes),
    publicPathWarnings(application),
    foreignSyntaxWarnings(application),
  );
}

function replicaWarning(program: AppProgram, placement: Placement | undefined): string | undefined {
  const { replicas = 0 } = program;
  const { members = [] } = entryOf(placement, program);
  if (members.length >= replicas) return undefined;
  return `runs ${members.length} of its ${replicas} replicas, until another member can take one`;
}

function volumeWarning({ volumes }: Application, { plan }: AppProgram): string | undefined {
  const { replace, http, supervision: { protocol, workers: [, maxWorkers] } } = plan;
  const stopsFirst = replace !== undefined || (protocol === "none" && http === undefined);
  // A program with several workers already shares its files, so the overlap is no new risk.
  if (volumes === undefined || plan.static || stopsFirst || maxWorkers > 1) return undefined;
  return "runs twice on the same volume while a deploy, rollback, secret change or reload " +
    'replaces it: unless two instances can share its files, set "replace": "stop-first"';
}

function schedulerWarning(
  { volumes = {} }: Application,
  program: AppProgram,
  hosts: readonly Host[],
): string | undefined {
  const { command, group, supervision: { workers: [workers] } } = program.plan;
  const placed = hosts.filter(({ tags, hasLeft }) => !hasLeft && isEligible(program, tags));
  const isOnOne = group !== undefined || Object.values(volumes).map(kindOf).includes("single");
  const members = isOnOne ? 1 : Math.min(placed.length, program.replicas ?? Infinity);
  const advice = schedulerAdvice(command.join(" "));
  if (advice === undefined || members * workers <= 1) return undefined;
  const fixes = [...workers > 1 ? ['set "workers": 1'] : [], ...members > 1 ? [advice] : []];
  return `runs a scheduler, and each of its ${members * workers} instances starts every periodic ` +
    `task: ${fixes.join("; ")}`;
}

/** A stop signal goes to the whole process group, and SIGTERM ends Celery's tasks at once. */
function celeryWarnings(application: Application, { plan }: AppProgram): Advice[] {
  const { name: app, programs } = application;
  const { name: program, command, stopSignal } = plan;
  const { stopGroup, processOne = hasImageUsers(application) } = programs[program] ?? {};
  if (stopGroup === false || processOne) return [];
  const words = command.join(" ").split(/[\s/=]+/);
  const isWorker = words.includes("celery") && words.includes("worker") && !words.includes("beat");
  const isOneProcess = words.some((word) => /^(?:-P)?(?:solo|threads|gevent|eventlet)$/.test(word));
  if (!isWorker || isOneProcess || stopSignal !== undefined) return [];
  const text = `${app}/${program} loses its running Celery tasks whenever it is stopped: ` +
    'set "stopSignal": "SIGINT"';
  return [{ code: "CELERY_STOP_SIGNAL", app, program, text }];
}

/**
 * Warns that a failover loses far more than the standby's lag if a program, like Redis, keeps its
 * data in memory. For a Compose project the CLI warns instead, since it knows more of the settings.
 */
export function snapshotWarnings(application: Application): string[] {
  const { name, standby, project } = application;
  if (!standby || project !== undefined) return [];
  return programsOf(application).filter(isSupervised).filter(({ plan }) => {
    const image = application.image && imageFor(application, plan.name)?.source;
    const isServerImage = typeof image === "string" &&
      /(^|\/)(redis|valkey|keydb)([:@]|$)/.test(image) && !image.includes("bitnami");
    const command = plan.command.join(" ");
    const isServer = /\b(redis|valkey|keydb)-server\b/.test(command) ||
      (isServerImage && /^(-|$)/.test(command));
    return isServer && !/appendonly\W+yes|\.conf\b/.test(command);
  }).map(({ plan }) =>
    `${name}/${plan.name} keeps its data in memory, and by default saves as seldom as once an ` +
    "hour. A failover loses every write since then: add --appendonly yes. If it has data, first " +
    `${APPEND_ONLY_STEPS}, or it starts empty`
  );
}

/**
 * Names the web programs whose health a deploy cannot verify. Muster sends no test request to a
 * program without a `health` path, because the request could have side effects.
 */
export function healthNotes(
  application: Application,
  images: Omit<WithImages<ReleaseImage>, "application"> = {},
): Advice[] {
  const isChecked = ({ name, healthcheck }: AppProgram["plan"]) =>
    healthcheck?.command.length === 0
      ? usedImageFor({ ...images, application }, name)?.image.config.hasHealthcheck !== false
      : healthcheck !== undefined;
  return programsOf(application).filter(({ plan }) =>
    plan.http && !plan.http.health && !isChecked(plan) && !plan.static
  )
    .map(({ plan }) => ({
      code: "HEALTH_PATH_MISSING",
      program: plan.name,
      text: `${application.name}/${plan.name} has no "health" path in "http", so it goes live ` +
        "once its port is open, even if every request fails",
    }));
}

/** Says that a running application's new host names may lack certificates after the deploy. */
export function certificateNotes(application: Application, live: Application): string[] {
  const hostsOf = ({ programs }: Application) =>
    new Set(Object.values(programs).flatMap(autoHosts));
  const added = [...hostsOf(application).difference(hostsOf(live))].join(", ");
  const removed = [...hostsOf(live).difference(hostsOf(application))].join(", ");
  if (added === "") return [];
  const note =
    `A missing certificate for ${added} is ordered only after the rollout: see muster certs`;
  return [removed === "" ? note : `${note}. To serve ${removed} until then, use "redirectFrom"`];
}

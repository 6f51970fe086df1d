/**
 * The defaults that depend on what a program does. They are written into a release when it is made,
 * so it keeps its meaning on every member, whatever the defaults become.
 */
import { isJsonObject, type JsonObject, messageOf } from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { isSupervised, programsOf } from "./app_programs.ts";
import type { Application } from "./application.ts";
import { agreedVariables } from "./hooks.ts";
import { hasImageUsers } from "./image_source.ts";
import { readApplication } from "./read_application.ts";
import { hasCeleryPool, schedulerIn } from "./schedulers.ts";
import { waitingStandbyOf } from "./standby_rules.ts";

/**
 * An application as its release has it.
 *
 * @param isUpgraded whether every member knows `sharesEnv` and `standby.wait`.
 * @throws {TypeError} if the file must say how often a scheduler runs.
 */
export function withDefaults(application: Application, isUpgraded = true): Application {
  const programs = { ...application.programs };
  for (const { plan } of programsOf(application).filter(isSupervised)) {
    const entry = withoutPublic(programs[plan.name] as JsonObject);
    programs[plan.name] = { ...entry, ...defaultsOf(application, plan) };
  }
  const { env, envFile } = agreedVariables(application);
  const sharesEnv = isUpgraded && (Object.keys(env).length > 0 || envFile !== undefined);
  const plans = programsOf(application).map(({ plan }) => plan);
  const standby = isUpgraded && waitingStandbyOf(application, plans);
  return { ...application, programs, ...sharesEnv && { sharesEnv }, ...standby && { standby } };
}

/** Says which defaults are new in `next`, the release of the file `written`. */
export function defaultNotes(
  written: Application,
  next: Application,
  live?: Application,
): string[] {
  const notes = programsOf(written).filter(isSupervised).flatMap(({ plan }) => {
    const { replace, singleton, stopSignal } = defaultsOf(written, plan);
    const before = live?.programs[plan.name];
    // A Compose file's conversion sets the field itself, in the place of `replicas`.
    const wasReplica = plan.isSingleton && before?.["replicas"] && schedulerOf(plan);
    return [
      replace && before && !before["replace"] &&
      "now stops before its replacement starts, because it has a volume. If two instances can " +
        'share its files, set "replace": "overlap"',
      (singleton || wasReplica) && !before?.["singleton"] &&
      'runs a scheduler, so the cluster runs only one instance. For more, set "singleton": false',
      stopSignal && before && !before["stopSignal"] &&
      "gets SIGINT from this release on, so that its Celery tasks finish when it stops",
    ].flatMap((note) => note ? `${written.name}/${plan.name} ${note}` : []);
  });
  if (live === undefined || live.sharesEnv || !next.sharesEnv) return notes;
  return [...notes, "Hooks and commands now get the variables on which all programs agree"];
}

function defaultsOf(application: Application, plan: ProgramPlan): JsonObject {
  if (plan.static) return {};
  if (needsSingleton(application, plan)) return { singleton: true };
  return {
    ...needsStopFirst(application, plan) && { replace: "stop-first" },
    ...needsInterrupt(application, plan) && { stopSignal: "SIGINT" },
  };
}

/**
 * A lone worker may keep its state in memory, and its successor would overwrite what it saves
 * meanwhile. Several workers share their files anyway, and a daemon always stops first.
 */
function needsStopFirst({ volumes, programs }: Application, plan: ProgramPlan): boolean {
  const isDecided = (plan.replace ?? programs[plan.name]?.["replace"]) !== undefined;
  return volumes !== undefined && !isDecided && isServer(plan) && plan.supervision.workers[1] === 1;
}

/** A stop signal goes to the whole process group, unless only the first process gets it. */
function needsInterrupt(application: Application, plan: ProgramPlan): boolean {
  const { stopGroup, processOne = hasImageUsers(application) } = application.programs[plan.name] ??
    {};
  return plan.stopSignal === undefined && stopGroup !== false && !processOne &&
    hasCeleryPool(commandOf(plan));
}

function needsSingleton(application: Application, plan: ProgramPlan): boolean {
  const { programs, volumes = {} } = application;
  const entry = programs[plan.name] ?? {};
  const scheduler = schedulerOf(plan);
  if (!scheduler || "singleton" in entry) return false;
  const isOnOneMember = entry["replicas"] === 1 || "group" in entry ||
    Object.values(volumes).some(({ perMember, source, copies }) =>
      !perMember && !source && !copies
    );
  if (isOnOneMember && plan.supervision.workers[1] === 1) return false;
  const problem = `programs.${plan.name} runs a scheduler, and each instance would start every ` +
    "periodic task";
  const wayOut = 'If you mean that, set "singleton": false';
  if (scheduler === "mixed") {
    throw new TypeError(
      `${problem}: set "singleton": true to run it once in the cluster, or make the scheduler a ` +
        `program of its own. ${wayOut}`,
    );
  }
  const singleton = { ...entry, singleton: true };
  try {
    readApplication({ ...application, programs: { ...programs, [plan.name]: singleton } });
    return true;
  } catch (cause) {
    throw new TypeError(`${problem}. ${wayOut}. It cannot be a singleton: ${messageOf(cause)}`, {
      cause,
    });
  }
}

function schedulerOf(plan: ProgramPlan): ReturnType<typeof schedulerIn> {
  return schedulerIn(commandOf(plan), isServer(plan));
}

function isServer({ http, supervision }: ProgramPlan): boolean {
  return http !== undefined || supervision.protocol !== "none";
}

function commandOf({ entrypoint = [], command }: ProgramPlan): string {
  return [...entrypoint, ...command].join(" ");
}

/** `http.public` only answers a check of the deploy, so members need not know it. */
function withoutPublic(entry: JsonObject): JsonObject {
  if (!isJsonObject(entry["http"])) return entry;
  const { public: _public, ...http } = entry["http"];
  return { ...entry, http };
}

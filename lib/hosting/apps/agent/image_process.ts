/**
 * Translates three fields of a program for its image's sandbox: `substitute` (the secrets that
 * replace `${NAME}`), `healthcheck`, and `stopGroup` (whether a stop signals all its processes).
 */
import type { ImageRoot } from "../../../base/core/mod.ts";
import type { HealthcheckEntry, ProgramEntry } from "../../workers/configuration/mod.ts";
import { indirectSecrets, type ProgramPlan } from "../../workers/mod.ts";
import { type Application, hookVariables, programsOf } from "../config/mod.ts";
import { imageStartMs } from "../image_start_time.ts";
import { asksForImageCheck, type ImageConfig, mergedCheck } from "../protocol/mod.ts";
import { isSharedSecret } from "../secret_scope.ts";

/** The process that a sandbox is for. */
interface SandboxUse {
  /** Absent for a hook or command, which has the secrets of all programs. */
  readonly program: string | undefined;
  readonly isWorker: boolean;
  /** The port that it listens on. */
  readonly listen: number | undefined;
}

/** The settings of an image's sandbox that come from those fields. */
export function processOptionsOf(
  application: Application,
  config: ImageConfig,
  { program, isWorker, listen }: SandboxUse,
): Pick<ImageRoot, "substitution" | "healthcheck" | "shell" | "stopsTopDown"> {
  const entries = Object.entries(application.programs)
    .filter(([name]) => name === (program ?? name)).map(([, entry]) => entry as ProgramEntry);
  const plan = programsOf(application).find(({ plan }) => plan.name === program)?.plan;
  const port = plan?.setPort === false ? undefined : listen;
  const withPort = (word: string) =>
    port === undefined ? word : word.replaceAll(/\$PORT\b|\$\{PORT\}/g, String(port));
  const isVariable = (name: string) =>
    isSharedSecret(application, name) || entries.some(({ secrets }) => secrets?.includes(name));
  const indirect = entries.flatMap(indirectSecrets);
  const words = [...plan?.entrypoint ?? [], ...plan?.command ?? []];
  const own = plan?.healthcheck?.command ?? [];
  const asks = plan !== undefined && asksForImageCheck(application.programs[plan.name] ?? {});
  const { command: imageCheck, shell } = asks && config.healthcheck || {};
  const ownCheck = typeof own === "string" ? own : own.map(withPort);
  const healthcheck = own.length > 0 ? ownCheck : imageCheck;
  const substitution = {
    names: entries.flatMap(({ substitute = [] }) => substitute),
    // `$PORT` may already have been replaced when the secrets are substituted, so both forms of
    // each word are listed.
    words: [...words, ...words.map(withPort)],
    variables: Object.keys((plan ?? hookVariables(application)).env),
    hidden: indirect.filter((name) => !isVariable(name)),
    sparesCheck: own.length === 0,
  };
  return {
    ...indirect.length > 0 && { substitution },
    ...isWorker && healthcheck !== undefined && { healthcheck, ...shell && { shell } },
    ...isWorker && entries[0]?.stopGroup === false && { stopsTopDown: true },
  };
}

/** Merges the image's `HEALTHCHECK` into a plan that asks for it. Without a command, none runs. */
export function withImageCheck(
  { programs }: Application,
  config: ImageConfig,
  { healthcheck, ...plan }: ProgramPlan,
): ProgramPlan {
  const entry = programs[plan.name] ?? {};
  if (healthcheck === undefined) return plan;
  if (!asksForImageCheck(entry)) return { ...plan, healthcheck };
  const { command, intervalMs, timeoutMs, retries } = mergedCheck(
    entry["healthcheck"] as HealthcheckEntry,
    config,
  );
  const { hasCheckCommand: _hasCheckCommand, ...unchecked } = plan.supervision;
  if (command === undefined) return { ...plan, supervision: unchecked };
  const startTimeoutMs = Math.max(unchecked.startTimeoutMs, imageStartMs(entry, config));
  return {
    ...plan,
    healthcheck: { ...healthcheck, command, intervalMs, timeoutMs, retries },
    supervision: { ...plan.supervision, startTimeoutMs },
  };
}

/** The limits of the step `migrate`, which runs that hook and then the programs with `once`. */
import type { Millis } from "../../../base/core/mod.ts";
import { type Application, type AppProgram, impliedTags, programsOf } from "../config/mod.ts";
import { HOOK_GRACE_MS, HOOK_MS } from "../limits.ts";
import { isEligible, type Tags } from "../placement/mod.ts";

/** A program with `once`, and its time limits. */
export interface OnceRun {
  /** The program. */
  readonly program: AppProgram;
  /** The time until its stop signal. */
  readonly limitMs: Millis;
  /** The time from that until it is killed. */
  readonly graceMs: Millis;
}

/** The programs with `once`, in the order in which they run. */
export function onceRuns(application: Application): OnceRun[] {
  const { programs, hookTimeoutMs = HOOK_MS } = application;
  return programsOf(application).filter(({ isOnce }) => isOnce).map((program) => {
    const { name, supervision } = program.plan;
    const limitMs = Number(programs[name]?.["timeoutMs"] ?? hookTimeoutMs);
    return { program, limitMs, graceMs: supervision.stopTimeoutMs };
  });
}

/** The time after which the step's last process has been killed. */
export function migrationMs(application: Application): Millis {
  const { migrate, hookTimeoutMs = HOOK_MS } = application;
  const hookMs = migrate === undefined ? 0 : hookTimeoutMs + HOOK_GRACE_MS;
  return onceRuns(application).reduce((sum, run) => sum + run.limitMs + run.graceMs, hookMs);
}

/** Whether a member with these tags may run the whole step. */
export function mayMigrate(application: Application, tags: Tags | undefined): boolean {
  return isEligible({ on: impliedTags(application) }, tags) &&
    onceRuns(application).every(({ program }) => isEligible(program, tags));
}

import type { Isolation, ProgramStart, RunningProcess } from "../../base/core/mod.ts";
import type { WorkerView } from "../../base/wire/mod.ts";

/**
 * The environment that all of an application's processes share: workers, hooks, cron runs and
 * commands. No field is optional, so that code which forgets the sandbox does not compile.
 */
export interface ProcessSetting {
  /** The working directory; `undefined` for the node's. */
  readonly cwd: string | undefined;
  /** The environment variables. */
  readonly env: Readonly<Record<string, string>>;
  /** Further variables, whose values are masked in logs. */
  readonly secrets: Readonly<Record<string, string>> | undefined;
  /** The sandbox; `undefined` on a node without `--isolate`. */
  readonly isolation: Isolation | undefined;
}

/** A worker that has a process, in whose setting a command may be able to run. */
export interface RunningWorker extends Pick<WorkerView, "worker" | "state"> {
  /** Whether its image's users have separate user IDs on the host, instead of sharing one. */
  readonly hasImageUsers: boolean;
  /** Absent unless it runs in an image. */
  readonly startCommand: RunningProcess["startCommand"];
}

/** What differs between the processes of one setting. Its `env` is added to the setting's. */
export type Invocation = Omit<ProgramStart, "cwd" | "secrets" | "isolation">;

/** Combines the shared setting with one process's command and options. */
export function startIn(setting: ProcessSetting, invocation: Invocation): ProgramStart {
  const { cwd, env, secrets, isolation } = setting;
  return {
    ...invocation,
    env: { ...env, ...invocation.env },
    ...cwd !== undefined && { cwd },
    ...secrets && { secrets },
    ...isolation && { isolation },
  };
}

/**
 * A program's setting for a command other than its own, such as a check or an operator's. That must
 * not be PID 1 of its sandbox, or it would ignore each signal that it does not handle.
 */
export function withoutProcessOne<Setting extends Pick<ProgramStart, "isolation">>(
  setting: Setting,
): Setting {
  const { isolation } = setting;
  if (isolation?.image === undefined) return setting;
  const image = { ...isolation.image, isProcessOne: false };
  return { ...setting, isolation: { ...isolation, image } };
}

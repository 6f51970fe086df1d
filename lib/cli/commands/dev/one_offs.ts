import {
  type CommandWanted,
  type LiveCommand,
  liveCommand,
} from "../../../hosting/apps/agent/mod.ts";
import { cronProgramsOf, CronRunner, withCron } from "../../../hosting/apps/cron/mod.ts";
import type { Application } from "../../../hosting/apps/config/mod.ts";
import { type CommandSource, programSecrets } from "../../../hosting/apps/mod.ts";
import { type Clock, ClusterError } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import type { OwnParts } from "../../../node/mod.ts";
import { declareProject } from "../sandbox/mod.ts";
import type { DevProject } from "./dev_project.ts";
import { DEV_DECLARE_MS } from "./limits.ts";

/**
 * Prepares `muster exec` or a cron run in a project's directory, with a deploy's variables.
 *
 * @throws {ClusterError} if the project has another name, or no such program.
 */
export function projectCommand(
  { workers }: Pick<OwnParts, "workers">,
  { application, programs, env, secrets }: DevProject,
  directory: string,
  app: string,
  { program: name }: CommandWanted,
): Promise<LiveCommand> {
  if (app !== application.name) {
    throw new ClusterError("APP_NOT_FOUND", `muster dev runs ${application.name}, not ${app}`);
  }
  const plans = programs.map(({ plan }) => plan);
  const program = programs.find(({ plan }) => plan.name === name);
  if (name !== undefined && program === undefined) {
    const hint = suggestion(name, plans.map(({ name }) => name));
    throw new ClusterError("BAD_REQUEST", `${app} has no program "${name}"${hint}`);
  }
  const plan = program?.plan;
  return liveCommand(workers, app, plans, {
    release: 0,
    plan,
    cwd: plan?.cwd ?? directory,
    env: plan?.env ?? env,
    secrets: program ? programSecrets(application, program, secrets) : secrets,
    isolation: undefined,
    [Symbol.dispose]: () => {},
  });
}

/** Declares a project's queues and schedules. Its programs with `cron` run only by hand. */
export class DevSchedules {
  readonly #parts: OwnParts;
  readonly #clock: Clock;
  readonly #source: CommandSource;
  #runner: CronRunner | undefined;
  /** What was declared last, with every program placed on this node. */
  #declared: Application | undefined;

  constructor(parts: OwnParts, clock: Clock, source: CommandSource) {
    this.#parts = parts;
    this.#clock = clock;
    this.#source = source;
  }

  /** Makes the node's queues and schedules those of an application. */
  async declare(application: Application, signal: AbortSignal): Promise<void> {
    const { queues, workers } = this.#parts;
    const before = this.#declared;
    const after = withCron(application);
    const stamp = (each?: Application) => JSON.stringify([each?.queues, each?.schedules]);
    const cron = cronProgramsOf(after);
    if (stamp(before) !== stamp(after)) {
      await declareProject(this.#parts, this.#clock, before, after, signal);
      for (const { name } of cron) {
        await queues.execute({ op: "schedule-pause", name }, { timeoutMs: DEV_DECLARE_MS, signal });
      }
    }
    this.#declared = after;
    if (cron.length === 0 || this.#runner !== undefined) return;
    this.#runner = new CronRunner({
      ...this.#source,
      clock: this.#clock,
      member: "dev",
      queues,
      processes: await workers.processes(),
      applications: () => [{
        application: this.#declared ?? after,
        mayRun: () => true,
      }],
    });
    void this.#runner.start();
  }

  /** Ends the cron runs. */
  async stop(): Promise<void> {
    await this.#runner?.stop();
  }
}

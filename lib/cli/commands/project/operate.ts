/** `muster stop --project`, `start` and `restart`: the same as for each program, but in order. */
import { CALL_TIMEOUT_MAX_MS, ClusterError, messageOf } from "../../../base/core/mod.ts";
import type { AppView } from "../../../hosting/apps/protocol/mod.ts";
import { awaitReady } from "../../../hosting/procedures/mod.ts";
import {
  membersWith,
  operateMembers,
  UnknownProgram,
} from "../../../messaging/client/surveys/mod.ts";
import { cronName } from "../../../messaging/queues/protocol/mod.ts";
import { withClient } from "../../access/with_client.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { withQueues } from "../queues/mod.ts";
import { checkRunnable, type ProjectRun, runOnProject, whenIdle } from "./project_run.ts";

const DONE = { stop: "stopped", start: "started", restart: "restarted" } as const;

type Operation = keyof typeof DONE;

/** @internal Stops clients first, or starts what they need first. Returns the exit code. */
export function operateProject(
  args: ParsedArguments,
  context: CommandContext,
  project: string,
  op: Operation,
): Promise<number> {
  return runOnProject({ args, context, project }, op, async (command) => {
    const run = await whenIdle(command);
    checkRunnable(run);
    const apps = run.apps.filter((app) => supervisedPrograms(app).length > 0);
    if (op !== "stop") apps.reverse();
    run.remaining.push(...apps.map(({ name }) => name));
    const skipped: ClusterError[] = [];
    if (op === "stop") await operateSchedules(run, op);
    for (const app of apps) {
      try {
        await operateApp(run, app, op);
        run.done.push(...run.remaining.splice(run.remaining.indexOf(app.name), 1));
        run.session.say(`${app.name}: ${DONE[op]}`);
      } catch (error) {
        if (!maySkip(op, error)) throw error;
        skipped.push(ClusterError.from(error));
      }
    }
    // A restart starts a stopped project too.
    const wasStopped = apps.length > 0 &&
      apps.every(({ placement }) => placement.every(({ wanted }) => wanted === 0));
    if (op === "start" || (op === "restart" && wasStopped)) await operateSchedules(run, "start");
    if (skipped.length > 0) throw skipped[0];
    return op === "stop" ? `stopped until muster start --project ${project}` : DONE[op];
  });
}

/** Operates an application's programs on all members. Unless they stop, waits until they serve. */
export async function operateApp(run: ProjectRun, app: AppView, op: Operation): Promise<void> {
  const { session, args, context } = run;
  const programs = supervisedPrograms(app);
  for (const program of op === "stop" ? programs.toReversed() : programs) {
    session.signal.throwIfAborted();
    const options = { clock: session.clock, isRolling: args.isOn("rolling") };
    const results = await withClient(
      args,
      context,
      (access) => operateMembers(access, { op, program }, options),
      { eachMs: CALL_TIMEOUT_MAX_MS },
    );
    const { member, error } = results.find(({ error }) => error !== null) ?? {};
    if (error) {
      const message = `${program} is not ${DONE[op]} on ${member?.name}: ${error.message}`;
      throw ClusterError.from({ ...error.toJSON(), message });
    }
    const dead = membersWith(results, "dead").map(({ name }) => name).join(", ");
    if (dead) session.warn([`${program} is not ${DONE[op]} on ${dead}: dead or cut off`]);
  }
  if (op !== "stop") await awaitReady(session, app.name);
}

/**
 * Whether the other applications can go on after this error. A deploy token may not operate a
 * replicated database, but still its clients. A program whose member is down cannot be stopped.
 */
function maySkip(op: Operation, error: unknown): boolean {
  if (ClusterError.from(error).code === "FORBIDDEN") return true;
  return op === "stop" && error instanceof UnknownProgram && error.silent.length === 0;
}

/** The programs that run all the time, each after those in its `after`. */
function supervisedPrograms({ name, placement }: AppView): string[] {
  return placement.filter(({ mode }) => mode !== "cron").map(({ program }) => `${name}/${program}`);
}

/** Pauses or resumes the schedules of the programs with `cron`, which a deploy token may not do. */
async function operateSchedules(run: ProjectRun, op: "stop" | "start"): Promise<void> {
  const { session, args, context } = run;
  const done = op === "stop" ? "paused" : "resumed";
  for (const { name, placement } of run.apps) {
    for (const { program } of placement.filter(({ mode }) => mode === "cron")) {
      await withQueues(args, context, async (client) => {
        const schedule = client.schedule(cronName(name, program));
        if (op === "stop") await schedule.pause();
        else if ((await schedule.show()).paused) await schedule.resume();
        else return;
        session.say(`${name}/${program}: its schedule is ${done}`);
      }).catch((error) => {
        if (ClusterError.from(error).code !== "FORBIDDEN") throw error;
        session.warn([`The schedule of ${name}/${program} is not ${done}: ${messageOf(error)}`]);
      });
    }
  }
}

/** What a node reports about its programs. */
import type { Metric, UsageOfGroups } from "../../../base/core/mod.ts";
import { failingText, type ProgramView } from "../../../base/wire/mod.ts";
import type { RunningWorker } from "../process_setting.ts";
import { trafficMetrics, trafficView } from "./web_statistics.ts";
import type { ProgramHost, RunningProgram } from "./running_program.ts";

function failsCheck({ workers }: ProgramView): boolean {
  return workers.some(({ state }) => state === "failing");
}

/** Whether a program should serve but has no ready worker. A first start in progress is exempt. */
function isUnready({ state, reason, workers }: ProgramView): boolean {
  if (state === "stopped" || workers.some((worker) => worker.state === "ready")) return false;
  return reason !== undefined ||
    workers.some((worker) =>
      worker.restarts > 0 || worker.state === "waiting" || worker.state === "failing"
    );
}

/** Shows `stopped` only after an operator's stop, not when a leaving node stops the program. */
export function forOperators({ idle }: RunningProgram, view: ProgramView): ProgramView {
  if (idle === "stopped") return { ...view, state: "stopped" };
  return view.state === "stopped" ? { ...view, state: "waiting", reason: "stopping" } : view;
}

/** A program's status, with its traffic and the workers of its other versions. */
export function fullView(
  program: RunningProgram,
  host: ProgramHost,
  usage: UsageOfGroups | undefined,
): ProgramView {
  const view = forOperators(program, program.view(usage));
  const others = host.versionsOf(view.program).filter((other) => other !== program)
    .flatMap((other) => other.view(usage).workers)
    .map((each) => each.state === "ready" ? { ...each, state: "standby" as const } : each);
  const route = program.web?.route;
  const { proxy } = host.web;
  const http = view.http && route && proxy &&
    {
      ...view.http,
      traffic: trafficView(route, proxy),
      ...program.web?.isFailing && { isFailing: true },
    };
  return { ...view, ...http && { http }, workers: [...view.workers, ...others] };
}

/** A program's workers that have a process. */
export function runningWorkers(program: RunningProgram): RunningWorker[] {
  const all = [...program.workers.all.values()];
  const hasImageUsers = program.plan.isolation?.hasImageUsers === true;
  return program.view().workers.flatMap(({ worker, state, pid }) => {
    const running = all.find((each) => each.pid === pid);
    return running === undefined
      ? []
      : { worker, state, hasImageUsers, startCommand: running.startCommand };
  });
}

/** What is most wrong with these programs, if anything. */
export function firstProblem(programs: readonly RunningProgram[]): string | undefined {
  const views = programs.map((each) => each.view());
  const looping = views.find(({ state }) => state === "crash-looping");
  if (looping !== undefined) return `${looping.program} is crash-looping`;
  const unready = views.find(failsCheck);
  if (unready !== undefined) return `${unready.program} fails its check: see its log`;
  const failing = programs.find(({ web }) => web?.isFailing);
  return failing && failingText(failing.plan.name);
}

/** The metrics of one program: its health, and its traffic if it serves HTTP. */
export function* programMetrics(program: string, running: RunningProgram): Iterable<Metric> {
  const view = running.view();
  const isLooping = view.state === "crash-looping";
  yield ["muster_program_crash_looping", Number(isLooping), { program }];
  const ready = view.workers.filter(({ state }) => state === "ready");
  yield ["muster_program_ready_workers", ready.length, { program }];
  yield ["muster_program_unready", Number(isUnready(view)), { program }];
  if (running.plan.supervision.checkRestartMs !== undefined || running.plan.healthcheck) {
    yield ["muster_program_check_failing", Number(failsCheck(view)), { program }];
  }
  if (running.web?.route === undefined) return;
  yield* trafficMetrics(program, running.web.route);
  yield ["muster_http_failing", Number(running.web.isFailing), { program }];
}

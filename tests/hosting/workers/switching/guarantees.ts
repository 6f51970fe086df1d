import type { Millis } from "../../../../lib/base/core/mod.ts";
import type { ProgramPlan } from "../../../../lib/hosting/workers/mod.ts";
import type { Spawn } from "./scripted_programs.ts";
import { nameOf, type Probe, type Target } from "./simulated_member.ts";
import type { Observation, Order, Version } from "./switch_case.ts";

/** The manual's trial of a program that serves calls. */
const TRIAL_MS: Millis = 1_000;

/** A guarantee that a run broke, and how. */
export interface Violation {
  readonly guarantee: string;
  readonly detail: string;
}

type Judged = Observation & Required<Pick<Observation, "verdict">>;

/** What must hold for every switch. Each function yields the counterexamples in a run. */
const GUARANTEES: Readonly<Record<string, (seen: Judged) => Iterable<string>>> = {
  *"a switch fails only for a reason"(seen) {
    const { error } = seen.verdict;
    if (error === undefined) return;
    if (!["RELOAD_FAILED", "SHUTTING_DOWN"].includes(error.code)) yield `it threw ${error.stack}`;
    const action = actionOf(seen);
    const isInterrupted = action !== undefined &&
      (typeof action === "string" || action.op === "stop");
    if (seen.faulty.length > 0 || seen.given.takenPort !== undefined || isInterrupted) return;
    yield error.message;
  },

  *"a switch succeeds only if each new program has passed its trial"(seen) {
    if (seen.verdict.error !== undefined) return;
    const cancelledAt = actionOf(seen) === "cancel" ? seen.interruptedAt! : Infinity;
    const decidedAt = Math.min(seen.verdict.at, cancelledAt);
    for (const plan of seen.next.plans) {
      const { name } = plan;
      if (seen.next.of(name) === "v1" || isStoppedEver(seen, name)) continue;
      if (isElsewhere(seen, seen.next, name)) continue;
      const hasLasted = processesOf(seen, name, "v2").some(({ startedAt, endedAt = Infinity }) =>
        // The trial goes on with the processes that an operator's restart or reload starts.
        Math.min(isDisturbed(seen, name) ? Infinity : endedAt, decidedAt) - startedAt >=
          trialOf(plan)
      );
      if (!hasLasted) yield `no process of ${name} has lasted ${trialOf(plan)} ms`;
      // An operator's command may replace a process before its fault shows, or add one late.
      if (orderFor(seen, name) !== undefined) continue;
      const faulty = seen.faulty.find(({ program }) => program === name);
      if (faulty !== undefined) yield `${labelOf(faulty)} was faulty`;
    }
  },

  *"at the verdict, the version that it names runs, and no other"(seen) {
    if (actionOf(seen) === "leave") return;
    const { running, error } = seen.verdict;
    const winner = winnerOf(seen);
    for (const spawn of running) {
      if (!belongsTo(winner, spawn)) yield `${labelOf(spawn)} still runs`;
    }
    for (const { name } of winner.plans) {
      if (isElsewhere(seen, winner, name)) continue;
      if (isDisturbed(seen, name) || running.some(({ program }) => program === name)) continue;
      const isAdmitted = seen.given.isOldBroken && /\bdown\b/.test(error?.message ?? "");
      if (!isAdmitted) yield `${name} has no process`;
    }
  },

  *"afterwards, each program runs as its file and the operator say"(seen) {
    if (seen.settled === undefined) return;
    const { views, running } = seen.settled;
    const winner = winnerOf(seen);
    const listed = views.map(({ program }) => program.split("/").at(-1)!);
    const wanted = winner.plans.map(({ name }) => name);
    if (String(listed.toSorted()) !== String(wanted.toSorted())) return yield `ps lists ${listed}`;
    for (const spawn of running) {
      if (!belongsTo(winner, spawn)) yield `${labelOf(spawn)} is left over`;
    }
    for (const plan of winner.plans) {
      const { name } = plan;
      const { state, workers } = views[listed.indexOf(name)]!;
      const count = running.filter(({ program }) => program === name).length;
      const ready = workers.filter(({ state }) => state === "ready").length;
      const expected = isStoppedFinally(seen, name)
        ? "stopped"
        : isElsewhere(seen, winner, name)
        ? "waiting"
        : "running";
      const ranges = expected === "running" ? workerRangesOf(seen, plan) : [[0, 0] as const];
      if (!ranges.some(([fewest, most]) => count >= fewest && count <= most)) {
        yield `${name} has ${count} processes, not ${ranges.map((r) => r.join("..")).join(" or ")}`;
      }
      if (
        ready !== count || workers.length !== count ||
        state.replace("crash-looping", "running") !== expected
      ) {
        yield `${name} has ${count} processes, but ps says ${state} with ${ready} ready`;
      }
    }
  },

  *"a program that is stopped, or whose group runs elsewhere, starts no process"(seen) {
    for (const spawn of seen.spawns) {
      const { program, startedAt } = spawn;
      const isStopped = wasOrdered(seen, "stop", program) && orderFor(seen, program) === undefined;
      const file = spawn.version === "v1" ? seen.old : seen.next;
      if ((isStopped && startedAt >= seen.startedAt) || isElsewhere(seen, file, program)) {
        yield `${labelOf(spawn)} was spawned`;
      }
    }
  },

  *"an unchanged program keeps its processes"(seen) {
    if (seen.settled === undefined) return;
    for (const { name } of seen.next.plans) {
      if (seen.next.of(name) === "v2" || isDisturbed(seen, name)) continue;
      if (isElsewhere(seen, seen.next, name)) continue;
      const isKept = seen.settled.running.some(({ program, startedAt }) =>
        program === name && startedAt < seen.startedAt
      );
      if (!isKept) yield `${name} was restarted`;
    }
  },

  *"two versions of a daemon, a group's program or a stop-first program never overlap"(seen) {
    const names = [...seen.old.plans, ...seen.next.plans].filter(isExclusive).map((p) => p.name);
    for (const name of new Set(names)) {
      for (const one of processesOf(seen, name, "v1")) {
        const other = processesOf(seen, name, "v2").find(({ startedAt, endedAt = Infinity }) =>
          Math.max(startedAt, one.startedAt) < Math.min(endedAt, one.endedAt ?? Infinity)
        );
        if (other !== undefined) yield `${labelOf(one)} and ${labelOf(other)}`;
      }
    }
  },

  *"a new program starts while the programs in its after run"(seen) {
    for (const { name, after } of seen.next.plans) {
      const [first] = processesOf(seen, name, "v2");
      if (first === undefined || actionOf(seen) === "leave" || isDisturbed(seen, name)) continue;
      for (const needed of after) {
        // A group may run on another member.
        if (planOf(seen.next, needed)?.group !== undefined || isDisturbed(seen, needed)) continue;
        const isRunning = seen.spawns.some(({ program, startedAt, endedAt = Infinity }) =>
          program === needed && startedAt < first.startedAt && endedAt > first.startedAt
        );
        if (!isRunning) yield `${labelOf(first)} was spawned without ${needed}`;
      }
    }
  },

  *"a port that is in both files refuses no connection"(seen) {
    for (const [port, at] of seen.refusedAt) {
      const isInBoth = [seen.old, seen.next].every((file) =>
        file.plans.some(({ name, http }) => http?.port === port && runsHere(seen, file, name))
      );
      if (isInBoth) yield `port ${port} was closed at ${timeOf(seen, at)}`;
    }
  },

  *"a service that is in both files answers every call"(seen) {
    yield* failedProbes(seen, seen.targets.filter((target) => typeof target === "string"));
  },

  *"a site that is in both files answers every request"(seen) {
    yield* failedProbes(seen, seen.targets.filter((target) => typeof target !== "string"));
  },

  *"after the verdict, only the version that it names answers"(seen) {
    if (seen.settled === undefined) return;
    const winner = winnerOf(seen);
    for (const target of seen.targets) {
      const owner = ownerOf(winner, target);
      if (owner && (isStoppedFinally(seen, owner) || isElsewhere(seen, winner, owner))) continue;
      const mayBeDown = owner !== undefined && (isDisturbed(seen, owner) || seen.given.isOldBroken);
      const since = mayBeDown ? seen.settled.at : seen.verdict.at;
      for (const probe of probesOf(seen, target).filter(({ sentAt }) => sentAt > since)) {
        const isRight = owner === undefined
          ? probe.outcome?.includes(" ") === false
          : probe.outcome === `${owner} ${winner.of(owner)}`;
        if (!isRight) yield describe(seen, probe);
      }
    }
  },

  *"no process outlives the node"({ survivors }) {
    if (survivors > 0) yield `${survivors} still run`;
  },
};

/** The first counterexample to each guarantee that a run breaks. */
export function violationsOf(seen: Observation): Violation[] {
  if (seen.stuck.length > 0) {
    return [{ guarantee: "every operation ends", detail: `${seen.stuck.join(" and ")} did not` }];
  }
  return Object.entries(GUARANTEES).flatMap(([guarantee, check]) => {
    const [detail] = check(seen as Judged);
    return detail === undefined ? [] : [{ guarantee, detail }];
  });
}

/** How long a new version must stay up, according to the manual. */
export function trialOf({ minHealthyMs = 0, supervision }: ProgramPlan): Millis {
  return Math.max(minHealthyMs, supervision.protocol === "none" ? 0 : TRIAL_MS);
}

export function timeOf({ startedAt }: Observation, at: Millis): string {
  return `${((at - startedAt) / 1_000).toFixed(4)} s`;
}

/** The probes of targets in both files that neither file's program answered, without an excuse. */
function* failedProbes(seen: Judged, targets: readonly Target[]): Iterable<string> {
  const leftAt = actionOf(seen) === "leave" ? seen.interruptedAt! : Infinity;
  for (const target of targets) {
    const [before, after] = [ownerOf(seen.old, target), ownerOf(seen.next, target)];
    if (before === undefined || after === undefined) continue;
    if (!runsHere(seen, seen.old, before) || !runsHere(seen, seen.next, after)) continue;
    // Unlike a reload, a `restart` of a service stops all workers first, and promises no answers.
    const isRestarted = typeof target === "string" &&
      [before, after].some((name) => orderFor(seen, name)?.op === "restart");
    const excusedAt = isRestarted ? seen.interruptedAt! : leftAt;
    // Either version will do: a program without `hosts` serves a name until another takes it.
    const answers = [before, after].flatMap((name) => [`${name} v1`, `${name} v2`]);
    const failures = seen.spawns.filter(({ program }) => program === before || program === after);
    // The old version is down for good reason once it has failed to come back.
    const downAt = failures.find(({ version, failedAt }) => version === "v1" && failedAt)?.failedAt;
    for (const probe of probesOf(seen, target)) {
      const { outcome = "", sentAt, endedAt = Infinity } = probe;
      if (answers.includes(outcome) || endedAt >= Math.min(excusedAt, downAt ?? Infinity)) continue;
      const wasOnFailedWorker = ["WORKER_LOST", "502"].includes(outcome) &&
        failures.some(({ failedAt, endedAt: exitedAt = Infinity }) =>
          failedAt !== undefined && sentAt <= exitedAt && exitedAt <= endedAt
        );
      if (!wasOnFailedWorker) yield describe(seen, probe);
    }
  }
}

/** The program of a file that serves a target. An exact host name beats a wildcard. */
function ownerOf({ plans }: Version, target: Target): string | undefined {
  if (typeof target === "string") return plans.find((p) => p.services.includes(target))?.name;
  const onPort = plans.filter(({ http }) => http?.port === target.port);
  const naming = (host: string) => onPort.find(({ http }) => http?.hosts?.includes(host));
  return (naming(target.host) ?? naming("*.test") ?? onPort.find(({ http }) => !http?.hosts))?.name;
}

/** How many workers a program may end up with. A `scale` lasts until `workers` changes. */
function workerRangesOf(seen: Judged, { name, supervision }: ProgramPlan) {
  const isRewritten = String(planOf(seen.old, name)?.supervision.workers) !==
    String(supervision.workers);
  const during = orderFor(seen, name);
  const isScaledDuring = during?.op === "scale" && seen.isOrderAccepted;
  const scale = isScaledDuring
    ? during
    : seen.given.before?.findLast(({ op, program }) => op === "scale" && program === name);
  if (scale === undefined) return [supervision.workers];
  const scaled = [scale.workers!, scale.workers!] as const;
  if (!isRewritten) return [scaled];
  // A `scale` during the switch may count as before or after the change.
  return isScaledDuring ? [scaled, supervision.workers] : [supervision.workers];
}

function isExclusive({ group, replace, http, supervision }: ProgramPlan): boolean {
  return group !== undefined || replace === "stop-first" ||
    (supervision.protocol === "none" && http === undefined);
}

function winnerOf(seen: Judged): Version {
  return seen.verdict.error === undefined ? seen.next : seen.old;
}

function planOf({ plans }: Version, name: string): ProgramPlan | undefined {
  return plans.find((plan) => plan.name === name);
}

function belongsTo(file: Version, { program, version }: Spawn): boolean {
  return planOf(file, program) !== undefined && file.of(program) === version;
}

function processesOf({ spawns }: Observation, name: string, version: string): Spawn[] {
  return spawns.filter((spawn) => spawn.program === name && spawn.version === version);
}

function probesOf({ probes }: Observation, target: Target): Probe[] {
  return probes.filter((probe) => probe.target === nameOf(target));
}

/** What the operator did during the switch. */
function actionOf({ given, interruptedAt }: Observation): Order | "cancel" | "leave" | undefined {
  return interruptedAt === undefined ? undefined : given.during?.action;
}

function orderFor(seen: Observation, name: string): Order | undefined {
  const action = actionOf(seen);
  return typeof action === "object" && action.program === name ? action : undefined;
}

function wasOrdered({ given }: Observation, op: Order["op"], name: string): boolean {
  return given.before?.some((order) => order.op === op && order.program === name) === true;
}

function isStoppedEver(seen: Observation, name: string): boolean {
  return wasOrdered(seen, "stop", name) || orderFor(seen, name)?.op === "stop";
}

function isElsewhere({ given }: Observation, file: Version, name: string): boolean {
  return given.groupElsewhere !== undefined && planOf(file, name)?.group === given.groupElsewhere;
}

function runsHere(seen: Observation, file: Version, name: string): boolean {
  return !isStoppedEver(seen, name) && !isElsewhere(seen, file, name);
}

function isStoppedFinally(seen: Observation, name: string): boolean {
  const op = seen.isOrderAccepted ? orderFor(seen, name)?.op : undefined;
  return op === "stop" || (wasOrdered(seen, "stop", name) && op !== "start");
}

/** Whether an operator has stopped a program, or replaced its workers during the switch. */
function isDisturbed(seen: Observation, name: string): boolean {
  const op = orderFor(seen, name)?.op;
  return isStoppedEver(seen, name) || op === "restart" || op === "reload";
}

function labelOf({ number, program, version }: Spawn): string {
  return `[${number}] ${program} ${version}`;
}

function describe(seen: Observation, probe: Probe): string {
  const { method, target, sentAt, endedAt, outcome = "no answer" } = probe;
  const end = endedAt === undefined ? "" : ` at ${timeOf(seen, endedAt)}`;
  return `${method} ${target}, sent at ${timeOf(seen, sentAt)}, got ${outcome}${end}`;
}

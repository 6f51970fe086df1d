/**
 * Finds failing programs and 5xx errors in the members' metrics, whether or not the programs were
 * deployed. A program that fails on several members is reported as one problem.
 */
import { ROLLING_WINDOW_MS } from "../../base/core/mod.ts";
import { type AppView, isPostgresRelease } from "../../hosting/apps/protocol/mod.ts";
import {
  RECENT_WEB_ERRORS,
  START_GRACE_MS,
  WEB_ERROR_PERCENT,
  WEB_ERROR_SAMPLES,
} from "./limits.ts";
import type { Subject } from "./problem.ts";
import { type MemberReport, samplesOf, type Snapshot } from "./snapshot.ts";
import { command, namesText, problemId, type Symptom } from "./symptom.ts";

const CRASH_LOOPING = "muster_program_crash_looping";
const CHECK_FAILING = "muster_program_check_failing";
const UNREADY = "muster_program_unready";
/** The failure states, worst first. A program alternates among them, so they are one problem. */
const FAILURES = [
  { metric: CRASH_LOOPING, text: "is crash-looping" },
  { metric: CHECK_FAILING, text: "fails its check" },
  { metric: UNREADY, text: "has no ready worker" },
];

/** The programs that crash, fail their checks or do not get ready. */
export function* failingPrograms({ members, apps }: Snapshot): Iterable<Symptom> {
  // Healthy programs have this metric too, so a minimum of 0 finds all members that run it.
  const running = membersByProgram(members, CRASH_LOOPING, 0);
  const failures = FAILURES.map((failure) => ({
    ...failure,
    on: membersByProgram(members, failure.metric, 1),
  }));
  for (const [program, all] of running) {
    const worst = failures.find(({ on }) => on.has(program));
    if (worst === undefined) continue;
    const failing = [...new Set(failures.flatMap(({ on }) => on.get(program) ?? []))].sort();
    const about = aboutProgram(program, failing);
    const app = apps.value?.apps.find(({ name }) => name === about.subject.app);
    const message = `${program} ${worst.text} on ${namesText(failing)}`;
    const isEverywhere = failing.length === all.length;
    const onlyFailsCheck = worst.metric === CHECK_FAILING;
    yield {
      ...about,
      code: "PROGRAM_FAILING",
      severity: isEverywhere ? "critical" : "warning",
      message,
      ...worst.metric === CRASH_LOOPING && app && canRollBack(app) && {
        message: `${message} with release ${app.live}: see ${about.next}`,
        next: command("rollback", app.name),
      },
      onlyFailsCheck,
      stops: isEverywhere && !onlyFailsCheck ? program : undefined,
      // After a restart of its member, it may have to wait for a program that it uses.
      mayBeStarting: worst.metric === UNREADY &&
        members.some(({ name, uptimeMs }) => failing.includes(name) && uptimeMs < START_GRACE_MS),
    };
  }
}

/** Whether `muster rollback` has a release to go to. A rollout in progress reverts by itself. */
function canRollBack({ releases, live, rollout }: AppView): boolean {
  return rollout?.endedAt !== null && !releases.some(isPostgresRelease) &&
    releases.some(({ number, state }) => state === "previous" && number < (live ?? 0));
}

/** For each program, the members that say that it has a ready worker. */
export function readyMembers({ members }: Snapshot): Map<string, string[]> {
  return membersByProgram(members, "muster_program_ready_workers", 1);
}

/**
 * The web programs that answer with 5xx: to all of their latest requests, to many in the last ten
 * seconds, or to a steady share over several minutes.
 */
export function* webErrors({ members, apps, memory }: Snapshot): Iterable<Symptom> {
  // A streak means that all of a program's latest requests on a member got a 5xx.
  const streaks = membersByProgram(members, "muster_http_failing", 1);
  const rates = requestsByProgram(members, "muster_http_requests_per_second");
  const closed = closedPrograms(apps);
  for (const [program, serving] of membersByProgram(members, "muster_http_port", 0)) {
    const streak = streaks.get(program);
    const rate = rates.get(program) ?? NO_REQUESTS;
    const isSpike = hasHighErrorRate(rate) &&
      Math.round(rate.failed * ROLLING_WINDOW_MS / 1_000) >= RECENT_WEB_ERRORS;
    const isSustained = memory.trends?.erring.includes(program);
    if (closed.has(program) || (!streak && !isSpike && !isSustained)) continue;
    const about = aboutProgram(program, streak ?? serving);
    yield {
      ...about,
      code: "WEB_ERRORS",
      stops: streak?.length === serving.length ? program : undefined,
      sources: isSustained ? [...about.sources, "counters"] : about.sources,
      message: streak
        ? `${program} has failed its latest requests with 5xx on ${namesText(streak)}`
        : `Over ${WEB_ERROR_PERCENT}% of the requests to ${program} fail with 5xx`,
      possibleCauses: [
        problemId("PROGRAM_FAILING", program),
        problemId("REPLICAS_MISSING", program),
      ],
    };
  }
}

/** The programs for which the proxy answers 503: they are stopped, paused or in maintenance. */
export function closedPrograms(apps: Snapshot["apps"]): Set<string> {
  return new Set(
    apps.value?.apps.flatMap(({ name, placement, maintenance }) =>
      placement.filter(({ wanted }) => maintenance || wanted === 0)
        .map(({ program }) => `${name}/${program}`)
    ),
  );
}

/**
 * The web programs whose error rate has stayed high for minutes.
 *
 * @param samples the members' counters, `COUNTER_SAMPLE_MS` apart, and then the current ones.
 */
export function erringPrograms(
  samples: readonly (readonly MemberReport[])[],
  before: readonly string[],
): string[] {
  const totals = samples.slice(-WEB_ERROR_SAMPLES - 1)
    .map((sample) => requestsByProgram(sample, "muster_http_requests_total"));
  return [...totals.at(-1)?.keys() ?? []].filter((program) =>
    hasSustainedErrors(
      totals.map((each) => each.get(program) ?? NO_REQUESTS),
      before.includes(program),
    )
  );
}

/** The subject for `NAME` or `APP/NAME`. */
export function programSubject(name: string): Subject {
  const slash = name.indexOf("/");
  return { kind: "program", name, ...slash > 0 && { app: name.slice(0, slash) } };
}

function aboutProgram(program: string, members: string[]): Omit<Symptom, "code" | "message"> {
  return {
    subject: programSubject(program),
    next: command("logs", program),
    members,
    sources: members.map((name) => `member:${name}` as const),
  };
}

/** For each program, the members on which a metric of it is at least `least`. */
function membersByProgram(
  members: readonly MemberReport[],
  metric: string,
  least: number,
): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const member of members) {
    for (const { labels: { program = "" }, value } of samplesOf(member, metric)) {
      if (Number(value) < least) continue;
      const names = found.get(program) ?? [];
      names.push(member.name);
      found.set(program, names);
    }
  }
  return found;
}

interface Requests {
  readonly all: number;
  readonly failed: number;
}

const NO_REQUESTS: Requests = { all: 0, failed: 0 };

function requestsByProgram(
  members: readonly MemberReport[],
  metric: string,
): Map<string, Requests> {
  const found = new Map<string, Requests>();
  for (const { labels, value } of members.flatMap((member) => samplesOf(member, metric))) {
    const { program = "", status } = labels;
    const { all, failed } = found.get(program) ?? NO_REQUESTS;
    const count = Number(value);
    found.set(program, { all: all + count, failed: failed + (status === "5xx" ? count : 0) });
  }
  return found;
}

function hasHighErrorRate({ all, failed }: Requests): boolean {
  return all > 0 && 100 * failed > WEB_ERROR_PERCENT * all;
}

/**
 * Whether the error rate was too high in every interval between the cumulative `totals`. The last
 * interval is incomplete, so it is merged into the one before it.
 */
function hasSustainedErrors(totals: readonly Requests[], isOpen: boolean): boolean {
  if (totals.length <= WEB_ERROR_SAMPLES) return false;
  const ends = totals.toSpliced(-2, 1);
  const busy = ends.slice(1).map(({ all, failed }, index): Requests => {
    const before = ends[index] as Requests;
    return { all: all - before.all, failed: failed - before.failed };
  }).filter(({ all }) => all !== 0);
  // A new problem needs traffic in every interval. An open one survives one idle interval.
  const idle = ends.length - 1 - busy.length;
  const toleratedIdle = isOpen ? 1 : 0;
  return idle <= toleratedIdle && busy.every(hasHighErrorRate);
}

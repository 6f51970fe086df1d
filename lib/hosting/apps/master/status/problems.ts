import type { CertificateView } from "../../../certificates/mod.ts";
import {
  type AppMemberView,
  type AppProblem,
  type AppView,
  type CronView,
  type PlacementView,
  type RolloutKind,
  standbyText,
  type VolumeView,
} from "../../protocol/mod.ts";
import type { MemberInstance } from "../../placement/mod.ts";
import { type AppRecord, releaseOf, type Rollout, rolloutOf } from "../../records.ts";

const ROLLOUT_NAMES: Record<RolloutKind, string> = {
  deploy: "The deploy of release",
  rollback: "The rollback to release",
  secrets: "The rollout of new secrets for release",
  undeploy: "The undeploy of release",
};

/** What needs an operator's attention. */
export function problemsOf(
  record: AppRecord,
  { members, notes, cron = [], volumes = [], certificates = [], placement }: Omit<
    AppView,
    "problems"
  >,
): AppProblem[] {
  return [
    ...failedRollouts(record).map((rollout) => rolloutProblem(record, rollout)),
    ...faultsOf(members),
    ...members.flatMap((member) => lagOf(record, member) ?? []),
    ...strandedPrograms(record, members).map((program): AppProblem => ({
      kind: "member",
      level: placement.some((each) => each.program === program && each.unknown)
        ? "doubtful"
        : "bad",
      message: `Every member that runs ${program} is down or silent`,
    })),
    ...placement.flatMap((each) => placementProblems(record, each)),
    ...cron.flatMap(cronProblems),
    ...volumes.flatMap(volumeProblems),
    ...certificates.flatMap(certificateProblems),
    ...notes.map((message): AppProblem => ({ kind: "note", level: "doubtful", message })),
  ];
}

/** A failure counts until a later rollout succeeds. New secrets do not fix a failed deploy. */
function failedRollouts({ rollouts }: AppRecord): Rollout[] {
  const decided = rollouts.filter(({ step, failure }) => step === "done" || failure !== null);
  const latest = new Set([decided[0], decided.find(({ kind }) => kind !== "secrets")]);
  return decided.filter((rollout) => latest.has(rollout) && rollout.failure !== null);
}

function rolloutProblem({ live }: AppRecord, { kind, from, to, canceledBy }: Rollout): AppProblem {
  const what = `${ROLLOUT_NAMES[kind]} ${(to ?? from)?.release ?? ""}`.trim();
  const result = live === null ? "no release is live" : `release ${live.release} is live`;
  return canceledBy === undefined
    ? { kind: "rollout", level: "bad", message: `${what} failed; ${result}` }
    : { kind: "rollout", level: "doubtful", message: `${what} was canceled; ${result}` };
}

/** Missing instances, unless a rollout or another problem accounts for them. */
function placementProblems(
  record: AppRecord,
  { program, mode, wanted, missing, members = [] }: PlacementView,
): AppProblem[] {
  const placed = members.filter(({ isPlaced }) => isPlaced);
  const down = placed.filter(({ state }) => state === "down" || state === "unknown")
    .map(({ name }) => name);
  const isCounted = mode === "replicas" || mode === "singleton" || placed.length === 0;
  const isExplained = down.length > 0
    ? down.length === placed.length
    : !isCounted || rolloutOf(record) !== undefined;
  if (missing === 0 || isExplained || mode === "copies") return [];
  const noun = mode === "replicas" ? "replicas" : "members";
  const what = missing === wanted
    ? outageText(placed)
    : `is missing ${missing} of its ${wanted} ${noun}`;
  const starting = placed.filter(({ state }) => state === "starting").map(({ name }) => name);
  const why = down.length > 0
    ? `${down.join(", ")} ${down.length === 1 ? "is" : "are"} down or silent`
    : starting.length > 0
    ? `it is starting on ${starting.join(", ")}`
    : `see muster why ${record.name}/${program}`;
  const level = missing === wanted && starting.length === 0 ? "bad" : "doubtful";
  return [{ kind: "placement", level, message: `${program} ${what}: ${why}` }];
}

/** An instance that is failing, starting or on a silent member may have a worker that serves. */
function outageText(placed: readonly MemberInstance[]): string {
  const has = (wanted: MemberInstance["state"]) => placed.some(({ state }) => state === wanted);
  if (has("unknown")) return "is not known to run";
  if (has("starting")) return "is not ready yet";
  return has("failing") ? "has no healthy worker" : "runs nowhere";
}

/** A run's failure counts until a later run succeeds. */
function cronProblems({ program, last, problem }: CronView): AppProblem[] {
  const where = last?.member === undefined ? "" : ` on ${last.member}`;
  const why = last?.reason === undefined ? "" : `: ${last.reason}`;
  return [
    last?.state === "failed" && `The last run of ${program}${where} failed${why}`,
    last?.state === "unknown" && `The last run of ${program}${where} has an unknown outcome${why}`,
    problem && `Cron program ${program}: ${problem}`,
  ].flatMap((message) => message ? { kind: "cron", level: "bad", message } : []);
}

function volumeProblems({ name, problem, replication, standby }: VolumeView): AppProblem[] {
  const ofStandby = standby?.problem && !problem
    ? [`${standbyText(standby)}: ${standby.problem}`]
    : [];
  const describe = (message: string) => ({
    message: `Volume ${name}: ${message}`,
    volume: { name, message },
  });
  const warnings = (replication?.warnings ?? ofStandby).map((warning): AppProblem => (
    { kind: "note", level: "doubtful", ...describe(warning) }
  ));
  if (!problem) return warnings;
  return [{ kind: "volume", level: "bad", ...describe(problem) }, ...warnings];
}

function certificateProblems({ host, state, problem }: CertificateView): AppProblem[] {
  if (problem === null) return [];
  const isValid = state === "valid";
  const message = `The certificate for ${host} is ${isValid ? "not renewed" : state}. ${problem}`;
  return [{ kind: "certificate", level: isValid ? "doubtful" : "bad", message }];
}

function strandedPrograms(record: AppRecord, members: readonly AppMemberView[]): string[] {
  const { programs = {} } = releaseOf(record, record.live)?.application ?? {};
  const placed = (some: readonly AppMemberView[]) => new Set(some.flatMap((each) => each.programs));
  return [...placed(members).difference(placed(members.filter(({ state }) => state !== "away")))]
    .filter((name) => !programs[name]?.["once"]);
}

/** What goes wrong on members that are not behind, such as a crash loop: one line for them all. */
function faultsOf(members: readonly AppMemberView[]): AppProblem[] {
  const faulty = members.filter(({ state, problem }) => problem && state === "current");
  return Array.from(Map.groupBy(faulty, ({ problem }) => problem), ([problem, group]) => ({
    kind: "member",
    level: "bad",
    message: `On ${group.map(({ name }) => name).join(", ")}: ${problem}`,
  }));
}

function lagOf(
  { live, rollouts: [latest] }: AppRecord,
  { name, state, release, problem }: AppMemberView,
): AppProblem | undefined {
  const of = (level: AppProblem["level"], message: string): AppProblem => ({
    kind: "member",
    level,
    message,
  });
  if (state === "away") {
    const isOld = release !== null && release !== live?.release;
    return isOld ? of("doubtful", `${name} is down or silent, with release ${release}`) : undefined;
  }
  if (state !== "behind") return undefined;
  const runs = release === null ? "no release" : `release ${release}`;
  const lag = release === live?.release ? `${name} is behind` : `${name} is behind, with ${runs}`;
  if (problem) return of("bad", `${lag}: ${problem}`);
  // Members differ for as long as a rollout is in progress.
  return latest?.endedAt === null ? undefined : of("doubtful", lag);
}

import type { AppMemberView, AppProblem, RolloutKind } from "../protocol/mod.ts";
import type { AppRecord, Rollout } from "../records.ts";

const ROLLOUT_NAMES: Record<RolloutKind, string> = {
  deploy: "The deploy of release",
  rollback: "The rollback to release",
  secrets: "The rollout of new secrets for release",
  undeploy: "The undeploy of release",
};

/** What needs an operator's attention. `notes` are the application's, and `members` its hosts. */
export function problemsOf(
  record: AppRecord,
  members: readonly AppMemberView[],
  notes: readonly string[],
): AppProblem[] {
  return [
    ...failedRollouts(record).map((rollout) => rolloutProblem(record, rollout)),
    ...members.flatMap((member) => memberProblem(record, member) ?? []),
    ...strandedPrograms(members).map((program): AppProblem => ({
      kind: "member",
      level: "bad",
      message: `Every member that runs ${program} is down or silent`,
    })),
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

function strandedPrograms(members: readonly AppMemberView[]): string[] {
  const placed = (some: readonly AppMemberView[]) => new Set(some.flatMap((each) => each.programs));
  return [...placed(members).difference(placed(members.filter(({ state }) => state !== "away")))];
}

function memberProblem(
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
  if (state !== "behind") return problem ? of("bad", `${problem} on ${name}`) : undefined;
  const runs = release === null ? "no release" : `release ${release}`;
  const lag = release === live?.release ? `${name} is behind` : `${name} is behind, with ${runs}`;
  if (problem) return of("bad", `${lag}: ${problem}`);
  // Members differ for as long as a rollout is in progress.
  return latest?.endedAt === null ? undefined : of("doubtful", lag);
}

import type {
  AutopilotMember,
  Config,
  ConsensusStatus,
  ProgressStatus,
} from "../../../../lib/cluster/consensus/raft/mod.ts";

/** How patient the autopilot is here. */
export const TIMING = { stableMs: 5_000, deadMs: 3_000, leaveMs: 5_000 };
/** When the autopilot looks. */
export const NOW = 100_000;

/**
 * What membership says of members: `a` alive, `s` alive and silent, `d` dead, `x` dead just now,
 * `l` leaving, `g` gone (it left), `y` alive just now, `u` answering though nobody can dial it.
 * With an `m` behind it, it keeps nothing.
 */
export function membersOf(states: Record<string, string>): AutopilotMember[] {
  return Object.entries(states).map(([id, [letter = "", ...marks]]) => ({
    id,
    state: "dxu".includes(letter)
      ? "dead"
      : letter === "l"
      ? "leaving"
      : letter === "g"
      ? "left"
      : "alive",
    since: "xyl".includes(letter) ? 99_500 : 0,
    memory: marks.length > 0,
  }));
}

/**
 * What a leader knows whose configuration has so many voters and learners: `!` is news to it.
 *
 * @param differing what it knows otherwise of how some follow.
 */
export function situation(
  voters: string[],
  learners: string[],
  members: Record<string, string>,
  vacant?: true,
  id = "n1",
  differing: Record<string, Partial<ProgressStatus>> = {},
): ConsensusStatus {
  const all = [...voters, ...learners];
  const memory = all.filter((each) => members[each]?.[1] === "m");
  const config: Config = {
    voters,
    learners,
    ...(memory.length === 0 ? {} : { memory }),
    ...(vacant === undefined ? {} : { vacant }),
  };
  const progress = Object.fromEntries(
    all.filter((other) => other !== id).map((other) => [other, {
      state: "replicate" as const,
      match: 10,
      next: 11,
      lag: 0,
      lastHeard: 99_990,
      answeredAt: "alu".includes(members[other]?.[0] ?? "-") ? 99_990 : undefined,
      isInStep: learners.includes(other),
      ...differing[other],
    }]),
  );
  return {
    id,
    role: "leader",
    term: 1,
    leader: id,
    votedFor: id,
    firstIndex: 1,
    lastIndex: 10,
    lastTerm: 1,
    commitIndex: 10,
    appliedIndex: 10,
    snapshot: undefined,
    config,
    committedConfig: config,
    canChange: true,
    hasQuorum: true,
    missingVoters: [],
    progress,
    electionTimeoutMs: 700,
    counts: undefined,
    transferTarget: undefined,
  };
}

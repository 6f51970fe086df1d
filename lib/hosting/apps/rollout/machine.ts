import { firstWords, invariant, type Millis, type NodeId } from "../../../base/core/mod.ts";
import {
  hasMigration,
  needsIsolation,
  outputsOf,
  programsOf,
  usedImagesOf,
} from "../config/mod.ts";
import { inheritedStartMs } from "../image_start_time.ts";
import {
  FAILURE_CHARACTERS,
  HOOK_MS,
  KEPT_RELEASES,
  MEMBER_SILENT_MS,
  OUTPUT_LINE_CHARACTERS,
  ROLLOUT_STEP_MS,
  UNTRUSTED_STEP_MS,
} from "../limits.ts";
import { isEligible } from "../placement/mod.ts";
import {
  isAnyChosen,
  type MemberProgress,
  type RolloutMember,
  type RolloutStep,
} from "../protocol/mod.ts";
import {
  afterFailure,
  type AppRecord,
  inProjectOf,
  type Release,
  releaseOf,
  type Rollout,
  rolloutOf,
} from "../records.ts";
import { needsMigration, pinnedOf } from "../restarts.ts";
import { choicesIn } from "../stored_choices.ts";
import { obstacleToEndingStandby, obstacleToGoingLive } from "./standby.ts";
import { unguardedMembers } from "./access_rules.ts";
import { type AppReport, type Outcome, strayTask, taskKey } from "./assignments.ts";
import { copiesTurn, withStaggeredRevert } from "./copies.ts";
import { groupObstacle, type GroupsObserved, namingUntried } from "./groups.ts";
import { nextToSwitch, replicaObstacle } from "./replicas.ts";
import { mayMigrate, migrationMs } from "./migration.ts";

/** What the master knows of a member. */
export interface MemberStatus {
  /** Whether it is up and reports. */
  readonly isPresent: boolean;
  /** Whether it stopped gracefully, which ends its hooks. */
  readonly hasLeft: boolean;
  /** The time since its last report, or since this master took over. */
  readonly silentMs: Millis;
  /** Identifies its process; `undefined` until it has reported to this master. */
  readonly boot: string | undefined;
  /** They decide which programs are placed on it. */
  readonly tags: Readonly<Record<string, string>>;
  /** What it last reported about the application. */
  readonly report: AppReport | undefined;
  /** The outcome of its current task. */
  readonly outcome: Outcome | undefined;
}

/** What the master observes, apart from the record. None of it needs to survive a failover. */
export interface Observed extends GroupsObserved {
  /** Unix milliseconds. */
  readonly wallTime: number;
  /** For how long {@linkcode waitOf} has not changed. */
  readonly waitedMs: Millis;
  /** The result of {@linkcode declarationOf}; `undefined` until there is one. */
  readonly declared: { readonly error?: string } | undefined;
  /** A member's status; `undefined` if it is gone, or no longer approved. */
  member(id: NodeId): MemberStatus | undefined;
}

/** The states in which a member works, each with the state that follows its success. */
const FINISHED: Readonly<Partial<Record<MemberProgress, MemberProgress>>> = {
  copying: "copied",
  building: "copied",
  installing: "installed",
  migrating: "installed",
  switching: "switched",
  reverting: "reverted",
};

/** Takes the rollout in progress one step further. Returns the same record if it has to wait. */
export function advance(record: AppRecord, observed: Observed): AppRecord {
  const before = rolloutOf(record);
  if (before === undefined) return record;
  const next = advanceRollout(record, before, observed);
  const after = rolloutOf(next);
  if (before.step !== "switch" || after?.step !== "revert") return next;
  return replace(next, withStaggeredRevert(record, before, after, observed));
}

function advanceRollout(record: AppRecord, before: Rollout, observed: Observed): AppRecord {
  const rollout = collect(record, before, observed);
  if (before.step === "migrate" && rollout.step === "revert") {
    return replace(withStrayMigration(record, before, observed), rollout);
  }
  const isWaiting = rollout.members.some((member) => isAwaited(rollout, member));
  if (isWaiting || rollout.step !== before.step) return replace(record, rollout);
  const { members, quorum, pending, failure } = rollout;
  const trusted = members.filter(({ isTrusted }) => isTrusted);
  const count = (state: MemberProgress) => trusted.filter((each) => each.state === state).length;
  switch (rollout.step) {
    case "copy": {
      if (count("copied") < quorum) {
        const message = `Only ${count("copied")} of the ${quorum} members that must hold the ` +
          "files could be reached";
        return replace(record, fail(rollout, message));
      }
      if (pending !== undefined && !pending.built && outputsOf(pending.application).length > 0) {
        return replace(record, withBuilder(record, rollout, observed));
      }
      const releases = pending === undefined ? record.releases : [pending, ...record.releases];
      const installing = moved(members, ["copying", "copied"], "installing");
      const next = {
        ...rollout,
        step: "install",
        members: installing,
        pending: undefined,
      } as const;
      return replace({ ...record, releases }, next);
    }
    case "build": {
      // The outputs of a member that went away have reached no other, so the next one builds.
      if (!pending?.built) return replace(record, withBuilder(record, rollout, observed));
      return replace(record, {
        ...rollout,
        step: "copy",
        members: moved(members, ["copied"], "copying"),
      });
    }
    case "install":
      return replace(
        record,
        ifInstalledNowhere(record, rollout, observed) ?? afterInstall(record, rollout, observed),
      );
    case "migrate":
      return replace(record, { ...rollout, step: "declare" });
    case "declare": {
      const { declared } = observed;
      if (declared === undefined) return replace(record, rollout);
      if (declared.error !== undefined) return replace(record, fail(rollout, declared.error));
      return switchNext(record, { ...rollout, step: "switch" }, observed);
    }
    case "switch":
      return switchNext(record, rollout, observed);
    default: {
      invariant(failure !== null, "a rollout reverts only after a failure");
      const turn = copiesTurn(record, rollout, observed);
      if (turn) return replace(record, turn.type === "switch" ? turn.rollout : rollout);
      // A member that answers usually confirms at once, and the next deploy is then not refused.
      const node = failure.step === "migrate" ? record.strayMigration?.node : undefined;
      const mayConfirm = node !== undefined && observed.member(node)?.isPresent === true;
      if (mayConfirm && observed.waitedMs < MEMBER_SILENT_MS) return replace(record, rollout);
      if (declarationOf(rollout) === undefined) return end(record, rollout, observed);
      if (observed.declared === undefined) return replace(record, rollout);
      const { error } = observed.declared;
      if (error === undefined || failure.step === "declare") return end(record, rollout, observed);
      const message = `${failure.message}. While going back: ${error}`;
      return end(record, { ...rollout, failure: { ...failure, message } }, observed);
    }
  }
}

/** Forgets a stray `migrate` once it cannot be running. Otherwise returns the same record. */
export function settle(
  record: AppRecord,
  observed: Pick<Observed, "wallTime" | "member">,
): AppRecord {
  const { strayMigration: stray } = record;
  if (!stray) return record;
  const status = observed.member(stray.node);
  const hasEnded = status === undefined || (status.hasLeft && !status.isPresent) ||
    status.outcome?.key === strayTask(stray).key || observed.wallTime >= stray.endsBy;
  return hasEnded ? { ...record, strayMigration: null } : record;
}

/** Remembers the `migrate` of a rollout that is failing, unless its outcome is known. */
function withStrayMigration(record: AppRecord, rollout: Rollout, observed: Observed): AppRecord {
  const member = rollout.members.find(({ state }) => state === "migrating");
  const release = releaseOf(record, rollout.to);
  if (member === undefined || release === undefined) return record;
  if (observed.member(member.id)?.outcome?.key === taskKey(rollout, "migrating")) return record;
  const strayMigration = {
    node: member.id,
    name: member.name,
    release: release.number,
    rollout: rollout.id,
    endsBy: observed.wallTime + migrationMs(release.application),
    isCanceled: rollout.canceledBy !== undefined,
  };
  return { ...record, strayMigration };
}

/** Names what a rollout is waiting for. Its time limits start again whenever that changes. */
export function waitOf({ number, step, members, unready }: Rollout): string {
  // The copies of a volume revert one at a time, so each gets its own time limit. Only a rollout
  // with copies has the field `unready`.
  const working = members.find(({ state }) =>
    state === "switching" || state === "building" || (state === "reverting" && unready)
  );
  return `${number} ${step} ${working?.id}`;
}

/** Whose queues and schedules the master is to declare now: the new release's, or the old one's. */
export function declarationOf({ kind, step, failure }: Rollout): "to" | "from" | undefined {
  if (step === "declare") return "to";
  const hasDeclared = failure?.step === "declare" || failure?.step === "switch";
  return step === "revert" && kind !== "secrets" && hasDeclared ? "from" : undefined;
}

/** Members that may not vote prepare at their own pace: only their turn to switch is waited for. */
function isAwaited({ step }: Rollout, { state, isTrusted }: RolloutMember): boolean {
  return state in FINISHED && (isTrusted || (step === "switch" && state === "switching"));
}

/** Records the outcomes of the members' tasks. The first failure of a trusted member reverts. */
function collect(record: AppRecord, rollout: Rollout, observed: Observed): Rollout {
  const { step, migration, isInterrupted, canceledBy } = rollout;
  if (isInterrupted && ["copy", "build", "install", "migrate"].includes(step)) {
    const message = "The cluster was restored or recovered during the rollout";
    return fail(rollout, `${message}; whether migrate has run is unknown`);
  }
  // A declaration in flight would race with the one that undoes it.
  const isDeclaring = step === "declare" && observed.declared === undefined;
  if (canceledBy !== undefined && step !== "revert" && !isDeclaring) {
    const who = canceledBy.user ?? canceledBy.principal ?? "an operator";
    const advice = step === "migrate" ? ": check the data before you deploy again" : "";
    return fail(rollout, `The rollout was canceled by ${who} at the step ${step}${advice}`);
  }
  const release = releaseOf(record, rollout.to);
  const application = release?.application;
  const { hookTimeoutMs = HOOK_MS, programs = {} } = application ?? {};
  // A member watches all programs at once.
  const trialMs = (application ? programsOf(application) : [])
    .reduce((most, { plan }) => Math.max(most, plan.watchMs?.[1] ?? plan.minHealthyMs ?? 0), 0);
  const startMs = Object.entries(programs)
    .map(([name, { startTimeoutMs }]) => Number(startTimeoutMs ?? inheritedStartMs(release, name)))
    .reduce((sum, ms) => sum + ms, 0);
  const hooksMs = application && step === "migrate" ? migrationMs(application) : hookTimeoutMs;
  const workMs = step === "switch" ? Math.max(startMs, hooksMs) : hooksMs;
  let failed: { name: string; message: string; output?: readonly string[] | undefined } | undefined;
  let { hooks } = rollout;
  let withOutputs: Pick<Rollout, "pending" | "source"> | undefined;
  const members = rollout.members.map((member): RolloutMember => {
    const { id, name, state, isTrusted } = member;
    const finished = FINISHED[state];
    if (finished === undefined) return member;
    const failure = (why: string, output?: readonly string[]): RolloutMember => {
      const eligible = eligibleMembers(record, rollout, observed);
      const isSpare = (step === "copy" || step === "install") && !eligible.includes(member) &&
        eligible.some((each) => each.isTrusted);
      if (isTrusted && !isSpare) {
        failed ??= { name, message: `${FAILURES[step]} on ${name}: ${why}`, output };
      }
      const problem = firstWords(why, OUTPUT_LINE_CHARACTERS);
      return { ...member, state: "failed", problem, ...step === "revert" && { leftIn: step } };
    };
    const status = observed.member(id);
    if (status?.outcome?.key === taskKey(rollout, state)) {
      const { error, output, built } = status.outcome;
      if (error !== undefined) return failure(error, output);
      if (state === "building") {
        const { pending } = rollout;
        if (!built || !pending) return failure("it reported no outputs");
        const origin = { uploaded: pending.files.id, platform: built.platform };
        withOutputs = { pending: { ...pending, files: built.files, built: origin }, source: id };
      }
      if (isTrusted && output?.length && !hooks?.some((each) => each.step === step)) {
        hooks = [...hooks ?? [], { step, member: name, lines: output }];
      }
      return { ...member, state: finished };
    }
    if (state === "migrating") {
      // Gossip alone does not count here: it is often wrong, and the hook may be about to finish.
      const isLost = status === undefined || status.silentMs >= MEMBER_SILENT_MS ||
        (status.boot ?? migration?.boot) !== migration?.boot;
      if (isLost) return { ...failure(UNKNOWN_MIGRATION), leftIn: "migrate" };
    } else if (status?.isPresent !== true || record.strayMigration?.node === id) {
      // A member takes no task while its `migrate` may be running, which can be for hours.
      return { ...member, state: "away" };
    }
    const limitMs = trialMs + (isTrusted ? ROLLOUT_STEP_MS + workMs : UNTRUSTED_STEP_MS);
    if (!isAwaited(rollout, member) || observed.waitedMs < limitMs) return member;
    const late = failure(`it did not finish within ${Math.round(limitMs / 60_000)} minutes`);
    return state === "migrating" ? { ...late, leftIn: "migrate" } : late;
  });
  if (members.every((member, at) => member === rollout.members[at])) return rollout;
  const next = { ...rollout, ...withOutputs, members, ...hooks && { hooks } };
  if (failed === undefined || step === "revert") return next;
  return fail(next, failed.message, failed.name, failed.output);
}

const FAILURES: Readonly<Partial<Record<RolloutStep, string>>> = {
  copy: "Copying the files failed",
  build: "build failed",
  install: "install failed",
  migrate: "migrate failed",
  switch: "Switching the programs failed",
};

const UNKNOWN_MIGRATION = "the member restarted or stopped answering, so the outcome is unknown. " +
  "It is not repeated: check the data before you deploy again";

/** The members that can run any program of the new release. */
function eligibleMembers(record: AppRecord, rollout: Rollout, observed: Observed): RolloutMember[] {
  const application = releaseOf(record, rollout.to)?.application;
  const programs = application === undefined ? [] : programsOf(application);
  return rollout.members
    .filter(({ id }) => programs.some((each) => isEligible(each, observed.member(id)?.tags)));
}

/** The order in which members are asked to run a hook: the others may lack its tools. */
function eligibleFirst(record: AppRecord, rollout: Rollout, observed: Observed): RolloutMember[] {
  const files = releaseOf(record, rollout.to)?.files.id ?? "";
  const installed = rollout.members
    .filter(({ id }) => observed.member(id)?.report?.installed.includes(files));
  return [
    ...new Set([...eligibleMembers(record, rollout, observed), ...installed, ...rollout.members]),
  ];
}

/** The first member is chosen, which is usually the same one, with its caches. */
function withBuilder(record: AppRecord, rollout: Rollout, observed: Observed): Rollout {
  const builder = eligibleFirst(record, rollout, observed).find(({ id, isTrusted, state }) =>
    isTrusted && state === "copied" && observed.member(id)?.isPresent === true
  );
  if (builder === undefined) return fail(rollout, "No member is up to run build");
  return { ...rollout, step: "build", members: withState(rollout.members, builder.id, "building") };
}

/**
 * A member that can run none of the programs finishes its task even if the hooks fail. If they have
 * succeeded nowhere yet, this waits for the members that may not vote, or fails the deploy.
 */
function ifInstalledNowhere(
  record: AppRecord,
  rollout: Rollout,
  observed: Observed,
): Rollout | undefined {
  const release = releaseOf(record, rollout.to);
  const finished = rollout.members.filter(({ state }) => state === "installed");
  if (rollout.kind !== "deploy" || release === undefined || finished.length === 0) return undefined;
  const eligible = eligibleMembers(record, rollout, observed);
  const hasSucceeded = (member: RolloutMember) =>
    eligible.includes(member) ||
    observed.member(member.id)?.report?.installed.includes(release.files.id);
  if (finished.some(hasSucceeded)) return undefined;
  const isUndecided = rollout.members.some(({ id, state }) => {
    const status = observed.member(id);
    return status?.isPresent && (state === "installing" || status.boot === undefined);
  });
  const limitMs = ROLLOUT_STEP_MS + (release.application.hookTimeoutMs ?? HOOK_MS);
  if (isUndecided && observed.waitedMs < limitMs) return rollout;
  const names = [...finished, ...rollout.members.filter(({ state }) => state === "failed")]
    .map(({ name }) => name);
  const advice = `and succeeded on no member: see muster logs ${record.name}`;
  return fail(rollout, `${FAILURES.install} on ${names.join(", ")}, ${advice}`, names[0]);
}

function afterInstall(record: AppRecord, rollout: Rollout, observed: Observed): Rollout {
  const ready = eligibleFirst(record, rollout, observed).filter(({ id, isTrusted, state }) =>
    isTrusted && state === "installed" && observed.member(id)?.isPresent === true
  );
  if (ready.length === 0) return fail(rollout, "No member that has installed the release is up");
  const unsafe = obstacleToEndingStandby(record, rollout, ready);
  if (unsafe !== undefined) return fail(rollout, unsafe);
  const to = pinnedOf(record, rollout.to);
  const migrates = rollout.kind === "deploy" && to !== undefined &&
    hasMigration(to.release.application) && needsMigration(pinnedOf(record, rollout.from), to);
  if (!migrates) return { ...rollout, step: "declare" };
  const { application } = to.release;
  const holders = ready.filter(({ id }) => rollout.migrateOn?.includes(id) ?? true);
  if (holders.length === 0) {
    return fail(rollout, "No member that has the volumes is up for migrate");
  }
  const able = holders.filter(({ id }) => mayMigrate(application, observed.member(id)?.tags));
  if (able.length === 0) {
    return fail(rollout, 'No member that is up matches the "on" of the programs with "once"');
  }
  for (const { id } of able) {
    const boot = observed.member(id)?.boot;
    if (boot === undefined) continue;
    const members = withState(rollout.members, id, "migrating");
    return { ...rollout, step: "migrate", members, migration: { node: id, boot } };
  }
  return rollout;
}

/** Gives the next member its turn, or ends the rollout after the last. */
function switchNext(record: AppRecord, rollout: Rollout, observed: Observed): AppRecord {
  const { members, kind } = rollout;
  const turn = copiesTurn(record, rollout, observed);
  if (turn?.type === "wait") return replace(record, rollout);
  if (turn?.type === "unproven") return replace(record, fail(rollout, turn.reason));
  if (turn !== undefined) return replace(record, turn.rollout);
  const next = nextToSwitch(record, rollout, observed);
  const isProven = members.some(({ isTrusted, state }) => isTrusted && state === "switched");
  if (next?.isTrusted !== true && !isProven && kind !== "undeploy") {
    return replace(record, fail(rollout, "No member was up to switch to the release"));
  }
  const obstacle = groupObstacle(record, rollout, observed, next === undefined) ??
    (next === undefined ? replicaObstacle(record, rollout, observed) : undefined);
  if (obstacle?.type === "wait") return replace(record, rollout);
  if (obstacle?.type === "unproven") return replace(record, fail(rollout, obstacle.reason));
  if (obstacle?.type === "crashed") {
    const { member, member: { name }, reason: problem, output, isFatal } = obstacle;
    const message = `${FAILURES.switch} on ${name}: ${problem}`;
    if (isFatal) return replace(record, fail(rollout, message, name, output));
    const failed = { ...member, state: "failed", problem } as const;
    return replace(record, { ...rollout, members: members.with(members.indexOf(member), failed) });
  }
  const unsafe = next === undefined ? obstacleToGoingLive(record, rollout) : undefined;
  if (unsafe !== undefined) return replace(record, fail(rollout, unsafe));
  if (next === undefined) {
    const unguarded = unguardedMembers(record, rollout, observed.member);
    const named = { ...rollout, members: namingUntried(record, rollout, observed) };
    return end(record, { ...named, ...unguarded.length > 0 && { unguarded } }, observed);
  }
  return replace(record, { ...rollout, members: withState(members, next.id, "switching") });
}

/**
 * Starts the revert. The previous release has proven itself, so all members revert at once, except
 * those that `withStaggeredRevert` then holds back.
 */
function fail(
  rollout: Rollout,
  message: string,
  member: string | null = null,
  output: readonly string[] = [],
): Rollout {
  const { step } = rollout;
  const failure = { step, member, message: firstWords(message, FAILURE_CHARACTERS), output };
  const reverting = moved(rollout.members, ["switching", "switched"], "reverting");
  const untouched = [
    "copying",
    "copied",
    "building",
    "installing",
    "installed",
    "migrating",
  ] as const;
  const members = moved(reverting, untouched, "unchanged");
  return { ...rollout, step: "revert", failure, members, pending: undefined };
}

/** What an undeploy remembers of the live release. A write cannot remove a field, only null it. */
function lastReleaseOf(record: AppRecord): Partial<AppRecord> {
  const release = releaseOf(record, record.live);
  if (release === undefined) return {};
  const digest = release.image?.digest;
  const others = usedImagesOf(release).slice(1)
    .flatMap(({ programs, image }) => programs.map((name) => [name, image.digest]));
  const digests = others.length > 0 ? Object.fromEntries(others) : null;
  const choices = choicesIn(release.application);
  const chosen = isAnyChosen(choices) ? choices : null;
  return {
    ...(chosen ?? record.undeployedChoices) && { undeployedChoices: chosen },
    ...(digest ?? record.undeployedDigest) && { undeployedDigest: digest ?? null },
    ...(digests ?? record.undeployedDigests) && { undeployedDigests: digests },
  };
}

/** Ends the undeploy that has just started. The members stop its programs as they catch up. */
export function undeployedAtOnce(record: AppRecord): AppRecord {
  const rollout = rolloutOf(record);
  invariant(rollout?.kind === "undeploy", "only an undeploy needs no member");
  return end(record, rollout, { wallTime: rollout.startedAt });
}

function end(
  record: AppRecord,
  rollout: Rollout,
  { wallTime }: Pick<Observed, "wallTime">,
): AppRecord {
  const { kind, to, failure } = rollout;
  if (failure !== null) return afterFailure(record, rollout, wallTime);
  const done = { ...rollout, step: "done", endedAt: wallTime } as const;
  if (to === null) {
    return replace({
      ...record,
      live: null,
      releases: [],
      approved: [],
      failedSecrets: {},
      ...record.maintenance && { maintenance: null },
      ...lastReleaseOf(record),
    }, done);
  }
  if (kind !== "deploy") return replace({ ...record, live: to }, done);
  const releases = keptAfter(record.releases, rollout);
  const owned = inProjectOf(record, releaseOf(record, to)?.application);
  return replace({ ...owned, live: to, releases, failedSecrets: {} }, done);
}

/** The latest deploy of an admin that has succeeded. What it claims is the application's grant. */
export function grantingRelease(releases: readonly Release[]): Release | undefined {
  return releases.find(({ wasLive, application }) => wasLive && !needsIsolation(application));
}

/** The newest releases that have been live. The one just replaced and the grant always stay. */
function keptAfter(releases: readonly Release[], { from, to }: Rollout): Release[] {
  const proven = releases
    .map((release) => release.number === to?.release ? { ...release, wasLive: true } : release)
    .filter(({ wasLive }) => wasLive);
  const granting = grantingRelease(proven);
  const others = proven.filter((each) => each !== granting && each.number !== from?.release);
  const dropped = others.slice(KEPT_RELEASES - (proven.length - others.length));
  return proven.filter((release) => !dropped.includes(release));
}

function replace(record: AppRecord, rollout: Rollout): AppRecord {
  const [latest, ...earlier] = record.rollouts;
  return rollout === latest ? record : { ...record, rollouts: [rollout, ...earlier] };
}

function moved(
  members: readonly RolloutMember[],
  from: readonly MemberProgress[],
  state: MemberProgress,
): RolloutMember[] {
  return members.map((member) => from.includes(member.state) ? { ...member, state } : member);
}

function withState(
  members: readonly RolloutMember[],
  id: NodeId,
  state: MemberProgress,
): RolloutMember[] {
  return members.map((member) => member.id === id ? { ...member, state } : member);
}

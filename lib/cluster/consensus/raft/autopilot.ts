import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { AUTOPILOT_RULES, type AutopilotRules } from "./rules.ts";
import { hasFolder } from "./entry.ts";
import type { Change } from "./input.ts";
import { PROMOTE_LAG } from "./limits.ts";
import { majority } from "./quorum.ts";
import type { ConsensusStatus } from "./status.ts";

/** A member as the membership protocol sees it. Times use the same clock as `now`. */
export interface AutopilotMember {
  /** The member's id. */
  id: NodeId;
  /**
   * `dead` includes members unknown to membership. `leaving` is alive and has asked to leave.
   * `left` has left gracefully or was removed, and is not waited for.
   */
  state: "alive" | "leaving" | "dead" | "left";
  /** When it entered that state. */
  since: Millis;
  /** Whether it has no data directory. */
  memory: boolean;
}

/** The autopilot's delays. */
export interface AutopilotTiming {
  /** How long a member must be alive before it may become a voter. */
  stableMs: Millis;
  /** How long a voter must be dead before it may be removed. Long enough to allow a restart. */
  deadMs: Millis;
  /** How long a leaving voter waits for its replacement. */
  leaveMs: Millis;
}

/** The maximum number of voters. Five tolerate two failures; more would only slow writes. */
export const MOST_VOTERS = 5;

/** With at most this many voters, a dead durable voter is kept until it has a replacement. */
export const FLOOR_VOTERS = 3;

/** The leader's next action on the configuration. */
export type AutopilotStep = Change | { type: "transfer"; node: NodeId };

/**
 * The target number of voters for a cluster size: odd, and at most {@linkcode MOST_VOTERS}. An even
 * set tolerates no more failures than the odd one below it, and has one more node that can fail.
 */
export function suitableVoters(members: number): number {
  const most = Math.min(MOST_VOTERS, members);
  return Math.max(1, most % 2 === 1 ? most : most - 1);
}

/**
 * The next step towards a healthy set of voters, or `undefined` if there is nothing to do.
 *
 * With v voters of which a are alive, a − majority(v) more may fail. No step lowers that number,
 * except the removal of a leaving voter that has no replacement. In order of priority:
 * 1. Correct the configuration's list of in-memory nodes.
 * 2. Remove a dead voter (majority(v − 1) ≤ majority(v)). **The floor**: with at most
 *    {@linkcode FLOOR_VOTERS} voters, a durable one stays until a durable spare has caught up as a
 *    learner. Then it is removed, and the next entry promotes the spare. An in-memory voter never
 *    returns under its id, so it is removed at any size.
 * 3. Replace a leaving voter, transfer its leadership if it leads, and remove it. Removal needs a
 *    majority of the remaining voters to have acknowledged an append both recently and since it
 *    asked to leave. Failing that, dead voters are removed first.
 * 4. Add missing voters as learners, durable nodes first, and promote them once they have caught
 *    up. An odd set grows by two, so that the even set in between is brief. A single voter that
 *    stays alone gets a durable learner, the second copy.
 * 5. Remove surplus voters, in-memory nodes first. An even set that cannot grow loses one. The
 *    second of two voters is demoted and becomes the second copy.
 * 6. Remove unneeded learners, except a single voter's last durable one.
 *
 * For example, five voters with one dead and no spare go 5 → 4 → 3, and the live node that was
 * removed becomes a spare. Two members have one voter. Each step is a committed entry, so a
 * partitioned leader can complete none.
 */
export function nextStep(
  status: ConsensusStatus,
  members: readonly AutopilotMember[],
  now: Millis,
  timing: AutopilotTiming,
  rules: Partial<AutopilotRules> = {},
): AutopilotStep | undefined {
  if (status.role !== "leader" || !status.canChange || status.transferTarget !== undefined) {
    return undefined;
  }
  const view = new View(status, members, now, timing, { ...AUTOPILOT_RULES, ...rules });
  return view.mark() ?? view.removeDead() ?? view.replaceLeaving() ?? view.grow() ??
    view.addSecond() ?? view.shrink() ?? view.removeLearner();
}

/**
 * The voters that block a leaving voter: those that would remain and have not acknowledged an
 * append recently and since it asked to leave. Empty if the others form a majority.
 */
export function awaitedVoters(
  status: ConsensusStatus,
  leaver: NodeId,
  since: Millis,
  now: Millis,
): NodeId[] {
  const rest = status.config.voters.filter((id) => id !== leaver);
  const notBefore = Math.max(since, now - status.electionTimeoutMs);
  const silent = rest.filter((id) =>
    id !== status.id && !((status.progress[id]?.answeredAt ?? -Infinity) >= notBefore)
  );
  return rest.length - silent.length >= majority(rest.length) ? [] : silent;
}

/**
 * The voters that would block `leaver`: those that would remain and have not acknowledged an append
 * recently and since `since`, excluding dead voters that can be removed first.
 */
export function missedVoters(
  status: ConsensusStatus,
  members: readonly AutopilotMember[],
  leaver: NodeId,
  since: Millis,
  now: Millis,
  timing: AutopilotTiming,
): NodeId[] {
  return new View(status, members, now, timing, AUTOPILOT_RULES).missed(leaver, since);
}

/** The cluster at one moment, with one method for each kind of step. */
class View {
  readonly #status: ConsensusStatus;
  readonly #members: Map<NodeId, AutopilotMember>;
  readonly #now: Millis;
  readonly #timing: AutopilotTiming;
  readonly #rules: AutopilotRules;
  readonly #voters: readonly NodeId[];
  /** Voters that are alive and not leaving. */
  readonly #staying: readonly NodeId[];
  readonly #leaving: readonly NodeId[];
  /** Stable non-voters, durable nodes first. */
  readonly #spares: readonly NodeId[];
  readonly #suitable: number;
  /** The target number of voters once the newest members are stable. */
  readonly #soonSuitable: number;

  constructor(
    status: ConsensusStatus,
    members: readonly AutopilotMember[],
    now: Millis,
    timing: AutopilotTiming,
    rules: AutopilotRules,
  ) {
    this.#status = status;
    this.#members = new Map(members.map((member) => [member.id, member]));
    this.#now = now;
    this.#timing = timing;
    this.#rules = rules;
    this.#voters = status.config.voters;
    this.#leaving = this.#voters.filter((id) => this.#stateOf(id) === "leaving");
    this.#staying = this.#voters.filter((id) => this.#stateOf(id) === "alive");
    this.#spares = members.filter(({ id, state, since }) =>
      state === "alive" && now - since >= timing.stableMs && !this.#voters.includes(id)
    ).map(({ id }) => id).toSorted((a, b) => this.#byFolder(a, b) || compare(a, b));
    this.#suitable = suitableVoters(this.#staying.length + this.#spares.length);
    const others = members.filter(({ id, state }) =>
      state === "alive" && !this.#voters.includes(id)
    );
    this.#soonSuitable = suitableVoters(this.#staying.length + others.length);
  }

  mark(): AutopilotStep | undefined {
    const { config } = this.#status;
    // No step may come between a removal and the promotion that fills the vacancy.
    if (config.vacant === true) return undefined;
    for (const node of [...config.voters, ...config.learners]) {
      const member = this.#members.get(node);
      if (member === undefined) continue;
      const { memory } = member;
      if (memory === hasFolder(config, node)) return { type: "mark", node, memory };
    }
    return undefined;
  }

  removeDead(): AutopilotStep | undefined {
    const gone = this.#voters.filter((id) => this.#isGone(id));
    for (const node of gone.toSorted((a, b) => this.#byFolder(b, a))) {
      // A change that cannot be committed would block all other changes.
      if (!this.#canDoWithout(node, -Infinity)) continue;
      const hasLeft = this.#stateOf(node) === "left";
      const isAwaited = this.#voters.length <= FLOOR_VOTERS &&
        this.#rules.isAwaited(this.#hasFolder(node));
      if (hasLeft || !isAwaited) return { type: "remove", node };
      // One vacancy at a time: fill the existing one first.
      if (this.#status.config.vacant === true) continue;
      const heir = this.#readySpares().find((id) => this.#hasFolder(id));
      if (heir === undefined) continue;
      if (!this.#rules.vacatesFirst()) return { type: "promote", node: heir };
      return { type: "remove", node, vacates: true };
    }
    return undefined;
  }

  replaceLeaving(): AutopilotStep | undefined {
    const leaver = this.#leaving.find((id) => id !== this.#status.id) ?? this.#leaving[0];
    if (leaver === undefined) return undefined;
    const since = this.#members.get(leaver)?.since ?? -Infinity;
    const mayWait = this.#now - since < this.#timing.leaveMs || this.#staying.length === 0;
    const mustWait = mayWait && this.#spares.length > 0 && this.#staying.length < this.#suitable;
    if (mustWait) return this.grow();
    if (!this.#canDoWithout(leaver, since)) {
      const dead = this.#voters.find((id) =>
        this.#isGone(id) && this.#canDoWithout(id, -Infinity) && this.#hasAnswered(leaver, since)
      );
      return dead === undefined ? undefined : { type: "remove", node: dead };
    }
    if (leaver !== this.#status.id) return { type: "remove", node: leaver };
    const heir = this.#mostAdvanced(this.#staying.filter((id) => this.#hasAnswered(id, since)));
    return heir === undefined ? undefined : { type: "transfer", node: heir };
  }

  missed(leaver: NodeId, since: Millis): NodeId[] {
    const others = this.#voters.filter((id) => id !== leaver);
    const gone = others.find((id) => this.#isGone(id));
    const goFirst = gone !== undefined && this.#canDoWithout(gone, -Infinity) &&
      this.#hasAnswered(leaver, since);
    const rest = goFirst ? others.filter((id) => !this.#isGone(id)) : others;
    const silent = rest.filter((id) => !this.#hasAnswered(id, since));
    return rest.length - silent.length >= majority(rest.length) ? [] : silent;
  }

  grow(): AutopilotStep | undefined {
    const staying = this.#staying.length;
    // A voter that died only recently is not counted, and not replaced yet.
    const isUnsure = this.#voters.some((id) => this.#isDead(id) && !this.#isGone(id));
    if (staying >= this.#suitable || isUnsure) return undefined;
    const { learners } = this.#status.config;
    // A dead voter kept by the floor is replaced only by a durable node, and is removed before that
    // node is promoted.
    const isPlaceTaken = this.#status.config.vacant !== true &&
      this.#voters.some((id) => this.#isGone(id));
    const spares = isPlaceTaken ? this.#spares.filter((id) => this.#hasFolder(id)) : this.#spares;
    const needed = isPlaceTaken || staying % 2 === 0 ? 1 : 2;
    const ready = isPlaceTaken ? [] : this.#readySpares();
    const next = ready[0];
    if (next !== undefined && ready.length >= needed) return { type: "promote", node: next };
    const spare = spares.find((id) => !learners.includes(id));
    const joining = spares.filter((id) => learners.includes(id));
    return joining.length < needed && spare !== undefined ? this.#add(spare) : undefined;
  }

  /** Adds a durable learner as a single voter's second copy. */
  addSecond(): AutopilotStep | undefined {
    if (this.#voters.length !== 1 || this.#staying.length === 0) return undefined;
    const { learners } = this.#status.config;
    const isThere = learners.some((id) => this.#hasFolder(id) && this.#stateOf(id) === "alive");
    const spare = this.#spares.find((id) => this.#hasFolder(id) && !learners.includes(id));
    return isThere || spare === undefined ? undefined : this.#add(spare);
  }

  shrink(): AutopilotStep | undefined {
    const count = this.#voters.length;
    const isUnsure = this.#staying.length < count;
    if (isUnsure || count <= this.#soonSuitable || count === 1) return undefined;
    const { id: self, config } = this.#status;
    // Remove in-memory nodes first, then followers before the leader, then the shortest log.
    const least = this.#voters.toSorted((a, b) =>
      this.#byFolder(b, a) || Number(a === self) - Number(b === self) ||
      this.#matchOf(a) - this.#matchOf(b) || compare(b, a)
    )[0] as NodeId;
    const isKept = this.#hasFolder(least);
    if ((isKept && config.vacant === true) || !this.#canDoWithout(least, -Infinity)) {
      return undefined;
    }
    if (least !== self) return { type: isKept && count === 2 ? "demote" : "remove", node: least };
    // The leader sorts first only if it is the sole in-memory voter, so any successor is durable.
    return { type: "transfer", node: this.#mostAdvanced(this.#voters) as NodeId };
  }

  removeLearner(): AutopilotStep | undefined {
    const { learners } = this.#status.config;
    const second = this.#voters.length === 1 ? this.#bestSecond() : undefined;
    const gone = learners.find((id) => {
      const state = this.#stateOf(id);
      return state === "left" || state === "leaving" || (id !== second && this.#isGone(id));
    });
    const isComplete = this.#staying.length >= this.#suitable;
    const surplus = learners.toSorted((a, b) => this.#byFolder(b, a)).find((id) => id !== second);
    const node = gone ?? (isComplete ? surplus : undefined);
    return node === undefined ? undefined : { type: "remove", node };
  }

  #add(node: NodeId): AutopilotStep {
    const memory = !this.#hasFolder(node);
    return { type: "add-learner", node, ...(memory ? { memory } : {}) };
  }

  /** The durable learner that a single voter keeps. */
  #bestSecond(): NodeId | undefined {
    const isAlive = (id: NodeId) => Number(this.#stateOf(id) === "alive");
    const isInStep = (id: NodeId) => Number(this.#status.progress[id]?.isInStep === true);
    return this.#status.config.learners.filter((id) => this.#hasFolder(id))
      .toSorted((a, b) =>
        isAlive(b) - isAlive(a) || isInStep(b) - isInStep(a) ||
        this.#matchOf(b) - this.#matchOf(a) || compare(a, b)
      )[0];
  }

  /**
   * Spares that are learners and have caught up: durable nodes first, then by match index. Some lag
   * is allowed, since under steady writes entries are always in flight.
   */
  #readySpares(): NodeId[] {
    const { config: { learners }, progress, lastIndex } = this.#status;
    return this.#spares.filter((id) => {
      const fed = progress[id];
      if (!learners.includes(id) || fed?.state !== "replicate") return false;
      return fed.match + PROMOTE_LAG >= lastIndex && this.#hasAnswered(id, -Infinity);
    }).toSorted((a, b) =>
      this.#byFolder(a, b) || this.#matchOf(b) - this.#matchOf(a) || compare(a, b)
    );
  }

  #stateOf(id: NodeId): AutopilotMember["state"] {
    // The leader is running this code, so it is alive whatever membership reports.
    const state = this.#members.get(id)?.state ?? "dead";
    return id === this.#status.id && (state === "dead" || state === "left") ? "alive" : state;
  }

  #isDead(id: NodeId): boolean {
    const state = this.#stateOf(id);
    return state === "dead" || state === "left";
  }

  /** Whether a node has left, or has been dead long enough to be removed. */
  #isGone(id: NodeId): boolean {
    if (!this.#isDead(id)) return false;
    const { state, since = -Infinity } = this.#members.get(id) ?? {};
    return state === "left" || this.#now - since >= this.#timing.deadMs;
  }

  #hasFolder(id: NodeId): boolean {
    const { config } = this.#status;
    const isPart = config.voters.includes(id) || config.learners.includes(id);
    return isPart ? hasFolder(config, id) : this.#members.get(id)?.memory === false;
  }

  /** Sorts durable nodes first. */
  #byFolder(a: NodeId, b: NodeId): number {
    return Number(this.#hasFolder(b)) - Number(this.#hasFolder(a));
  }

  /** Whether a majority of the other voters has acknowledged recently, and since `since`. */
  #canDoWithout(node: NodeId, since: Millis): boolean {
    const rest = this.#voters.filter((id) => id !== node);
    return rest.filter((id) => this.#hasAnswered(id, since)).length >= majority(rest.length);
  }

  /**
   * Whether a node acknowledged an append sent after `since` and within the last election timeout.
   * Always true for the leader.
   */
  #hasAnswered(id: NodeId, since: Millis): boolean {
    if (id === this.#status.id) return true;
    const notBefore = Math.max(since, this.#now - this.#status.electionTimeoutMs);
    return this.#rules.hasAnswered(this.#status.progress[id]?.answeredAt, notBefore);
  }

  #matchOf(id: NodeId): number {
    return this.#status.progress[id]?.match ?? 0;
  }

  #mostAdvanced(ids: readonly NodeId[]): NodeId | undefined {
    const others = ids.filter((id) => id !== this.#status.id);
    return others.toSorted((a, b) => this.#matchOf(b) - this.#matchOf(a) || compare(a, b))[0];
  }
}

/** Orders distinct node ids. */
function compare(a: NodeId, b: NodeId): number {
  return a < b ? -1 : 1;
}

import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { STEADY_MS } from "./limits.ts";
import { type Config, hasFolder, type Index } from "./entry.ts";
import type { Progress } from "./progress.ts";
import { majority } from "./quorum.ts";
import type { Replica } from "./replica.ts";

/** The replication level of every acknowledged entry. */
export interface Counts {
  /** Members that have it in their log, in memory or on disk. */
  copies: number;
  /** Members that have it on disk. */
  disks: number;
}

/** The sync state of a durable learner. */
interface Step {
  /** Whether it is in sync, so that a single voter's commit index waits for it. */
  isIn: boolean;
  /** While out of sync: since when it has kept up without interruption. */
  steadySince: Millis | undefined;
  /** When this leader began or resumed replicating to it. No earlier silence counts. */
  since: Millis;
}

/**
 * Tracks which durable learners are in sync ("in step"). While there is one, a single voter's
 * commit index waits for it, so that an entry on only one disk is not acknowledged, read, watched
 * or applied.
 *
 * A learner is in sync after it has kept up for `STEADY_MS`, or when a new leader finds it in the
 * configuration, or when it is demoted from voter. It falls out of sync when it disconnects, dies
 * or leaves, or is silent or behind for one election timeout. That costs one stall of at most that
 * timeout, and then the voter continues alone.
 */
export class SecondCopy {
  readonly #replica: Replica;
  readonly #progress: ReadonlyMap<NodeId, Progress>;
  readonly #steps = new Map<NodeId, Step>();
  readonly #ends: LogEnds;

  /** Existing learners start in sync: earlier acknowledgements may have relied on them. */
  constructor(replica: Replica, progress: ReadonlyMap<NodeId, Progress>) {
    this.#replica = replica;
    this.#progress = progress;
    this.#ends = new LogEnds(replica.longestTimeoutMs);
    for (const node of learnersWithFolder(replica.config)) {
      this.#add(node, replica.rules.isFoundInStep());
    }
  }

  /** When the next learner falls out of sync unless it replies. */
  get deadline(): Millis {
    const { config, electionTimeoutMs } = this.#replica;
    if (config.voters.length !== 1) return Infinity;
    let earliest = Infinity;
    for (const [node, step] of this.#steps) {
      if (!step.isIn) continue;
      const progress = this.#progress.get(node);
      const lacksSince = this.#ends.passed(progress?.match ?? 0);
      earliest = Math.min(earliest, lacksSince, heardAt(step, progress));
    }
    return earliest + electionTimeoutMs;
  }

  /** Whether a learner is durable and in sync, and so counts as a second copy. */
  isInStep(node: NodeId): boolean {
    return this.#steps.get(node)?.isIn === true;
  }

  /** Handles a configuration change. A demoted voter starts in sync. */
  follow(before: Config): void {
    const learners = learnersWithFolder(this.#replica.config);
    for (const node of this.#steps.keys()) if (!learners.includes(node)) this.#steps.delete(node);
    for (const node of learners) {
      if (!this.#steps.has(node)) this.#add(node, before.voters.includes(node));
    }
  }

  /** Marks a learner as out of sync because it disconnected, died or left. */
  interrupt(node: NodeId): void {
    const step = this.#steps.get(node);
    if (step === undefined) return;
    step.isIn = false;
    step.steadySince = undefined;
  }

  /** Does not hold the time of this node's own stall against any learner. */
  stalled(stalledMs: Millis): void {
    this.#ends.shift(stalledMs);
    for (const [node, step] of this.#steps) {
      step.since = heardAt(step, this.#progress.get(node)) + stalledMs;
    }
  }

  /** Updates which learners are in sync. */
  look(): void {
    const { now, syncedIndex, electionTimeoutMs, rules } = this.#replica;
    this.#ends.note(now, syncedIndex);
    for (const [node, step] of this.#steps) {
      const progress = this.#progress.get(node);
      const { state = "probe", match = 0 } = progress ?? {};
      const isSilent = heardAt(step, progress) + electionTimeoutMs <= now;
      if (step.isIn) {
        const needed = this.#ends.endBefore(now, electionTimeoutMs);
        if (isSilent || !rules.hasAll(match, needed)) step.isIn = false;
        continue;
      }
      // Newer entries may still be in flight: a round trip takes up to a third of the timeout.
      const needed = this.#ends.endBefore(now, electionTimeoutMs / 2);
      if (isSilent || !rules.isSteady(state, match, needed)) step.steadySince = undefined;
      else {
        step.steadySince ??= now;
        step.isIn = now - step.steadySince >= STEADY_MS;
        if (step.isIn) step.steadySince = undefined;
      }
    }
  }

  /** The highest index that a single voter may commit when its own log ends at `own`. */
  limit(own: Index): Index {
    const inStep = [...this.#steps].filter(([, { isIn }]) => isIn);
    if (inStep.length === 0 || !this.#replica.rules.waitsForSecond()) return own;
    return Math.min(own, Math.max(...inStep.map(([node]) => this.#matchOf(node))));
  }

  /**
   * The replication level that both the committed and the latest configuration guarantee.
   *
   * @param hasCommitted whether this leader has committed an entry of its term. Until then it does
   * not know what was acknowledged.
   */
  counts(hasCommitted: boolean): Counts {
    const { configs, commitIndex } = this.#replica;
    const latest = configs.latest.config;
    const committed = configs.at(commitIndex).config;
    const a = this.#countsIn(latest, hasCommitted);
    if (committed === latest) return a;
    const b = this.#countsIn(committed, hasCommitted);
    return { copies: Math.min(a.copies, b.copies), disks: Math.min(a.disks, b.disks) };
  }

  #countsIn(config: Config, hasCommitted: boolean): Counts {
    const { configs, commitIndex, rules } = this.#replica;
    const isSecond = (node: NodeId) =>
      rules.hasAll(this.#matchOf(node), commitIndex) &&
      (this.isInStep(node) || configs.latest.config.voters.includes(node));
    const hasSecond = hasCommitted && config.voters.length === 1 &&
      learnersWithFolder(config).some(isSecond);
    return countsOf(config, hasSecond, rules.memoryVoters(config));
  }

  #add(node: NodeId, isIn: boolean): void {
    this.#steps.set(node, { isIn, steadySince: undefined, since: this.#replica.now });
  }

  #matchOf(node: NodeId): Index {
    return this.#progress.get(node)?.match ?? 0;
  }
}

/**
 * The replication level of an entry committed under a configuration.
 *
 * With v voters of which m are in-memory: copies = majority(v), disks = max(0, majority(v) − m). A
 * single voter's in-sync learner (`hasSecond`) adds one to each, but a single in-memory voter
 * always has 0 disks.
 */
export function countsOf(config: Config, hasSecond: boolean, memoryVoters: number): Counts {
  const { voters } = config;
  const copies = majority(voters.length);
  const second = hasSecond ? 1 : 0;
  const isKept = voters.length > 1 || memoryVoters === 0;
  return {
    copies: copies + second,
    disks: isKept ? Math.max(0, copies - memoryVoters) + second : 0,
  };
}

function learnersWithFolder(config: Config): NodeId[] {
  return config.learners.filter((node) => hasFolder(config, node));
}

function heardAt(step: Step, progress: Progress | undefined): Millis {
  return Math.max(step.since, progress?.lastHeard ?? -Infinity);
}

/** The number of intervals into which `LogEnds` divides its window. */
const PARTS = 16;

/**
 * The recent history of the last synced index. An entry counts as appended at the start of its
 * interval, so at most a sixteenth of the window early.
 */
class LogEnds {
  readonly #forMs: Millis;
  /** The last index from each time on. Both fields increase. */
  readonly #marks: { at: Millis; index: Index }[] = [];

  /** @param forMs how much history to keep. */
  constructor(forMs: Millis) {
    this.#forMs = forMs;
  }

  note(now: Millis, index: Index): void {
    const last = this.#marks.at(-1);
    if (last !== undefined && last.index >= index) return;
    if (last !== undefined && now - last.at < this.#forMs / PARTS) last.index = index;
    else this.#marks.push({ at: now, index });
    this.#marks.splice(0, this.#marks.findLastIndex(({ at }) => at + this.#forMs <= now));
  }

  shift(byMs: Millis): void {
    for (const mark of this.#marks) mark.at += byMs;
  }

  /** The last index `agoMs` ago; 0 if unknown. */
  endBefore(now: Millis, agoMs: Millis): Index {
    return this.#marks.findLast(({ at }) => at + agoMs <= now)?.index ?? 0;
  }

  /** When the log grew past `index`; infinite when it has not. */
  passed(index: Index): Millis {
    return this.#marks.find((mark) => mark.index > index)?.at ?? Infinity;
  }
}

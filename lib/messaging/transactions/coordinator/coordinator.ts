import { backoffMs, type Machine, type Millis } from "../../../base/core/mod.ts";
import {
  type AbortReason,
  type Decision,
  OUTCOME_MS,
  parseGid,
  type PreparedBranch,
  type StagedEffects,
  TX_BATCH,
  TX_STEP_MS,
  type TxEffects,
} from "../protocol/mod.ts";
import { decisionOf, isFinished, type TxCommand, type TxRecord } from "./ledger.ts";

/** The first pause between tries of a branch, and the shortest time between two scans. */
const FIRST_RETRY_MS = 50;
/** The longest pause, also before a proposal is repeated. */
const LONGEST_RETRY_MS = 2_000;

/** What came of one try to finish a branch. `missing` is neither prepared nor committed. */
export interface FinishResult {
  /** The result. */
  readonly status: "done" | "retry" | "missing";
  /** The same for an operator. */
  readonly detail: string;
}

/** What the master tells its coordinator. */
export type CoordinatorInput =
  | { type: "tick" }
  /** A record was applied, `ageMs` after its transaction began. */
  | { type: "stored"; record: TxRecord; ageMs: Millis }
  /** An outcome of an earlier term. These come first, the shortest `keepMs` first. */
  | { type: "inherited"; id: string; keepMs: Millis }
  | { type: "acknowledged"; id: string }
  /** A sweep has found one of its branches prepared. */
  | { type: "found"; id: string }
  /** A review has ended, whatever it found. */
  | { type: "reviewed"; id: string }
  | { type: "commit"; id: string; effects: TxEffects | undefined }
  | { type: "voted"; id: string; participant: number; branches: readonly PreparedBranch[] }
  /** A vote that has job operations, and nothing to verify. */
  | { type: "staged"; id: string; participant: number; staged: readonly StagedEffects[] }
  | { type: "verified"; id: string; participant: number }
  | { type: "refused"; id: string; reason: AbortReason }
  /** A participant has answered the decision, or failed to. */
  | { type: "told"; id: string; participant: number }
  | { type: "tried"; id: string; gid: string; result: FinishResult };

/** What the coordinator wants done. */
export type CoordinatorEffect =
  | { type: "prepare"; record: TxRecord; participant: number }
  | { type: "verify"; id: string; participant: number; branches: readonly PreparedBranch[] }
  | { type: "propose"; command: TxCommand; effects?: TxEffects | undefined }
  | { type: "tell"; record: TxRecord; participant: number; decision: Decision }
  | { type: "finish"; record: TxRecord; branch: PreparedBranch; decision: Decision }
  /** Resolve an inherited commit if the databases show that it is safe to finish. */
  | { type: "review"; record: TxRecord }
  | { type: "drop"; ids: string[] };

/** Phase one of a transaction. */
interface Ballot {
  readonly voters: number;
  effects: TxEffects | undefined;
  readonly branches: PreparedBranch[];
  readonly unverified: Set<number>;
}

/** A branch in phase two. */
interface Unfinished {
  readonly branch: PreparedBranch;
  retryAt: Millis;
  tries: number;
  detail: string;
}

interface Progress {
  record: TxRecord;
  /** When to propose the abort of an active transaction, the end of a decided one, or a review. */
  proposeAt: Millis;
  ballot?: Ballot;
  phaseTwo?: { untold: Set<number>; unfinished: Map<string, Unfinished> };
  isAcknowledged?: true;
}

/**
 * Two-phase commit with presumed abort, for one term of one master. Phase two follows stored
 * records only, so the next master can resume from those alone.
 */
export class Coordinator implements Machine<CoordinatorInput, CoordinatorEffect> {
  readonly #open = new Map<string, Progress>();
  /** When each outcome expires, the earliest first. */
  readonly #outcomes = new Map<string, Millis>();
  readonly #acknowledged: string[] = [];
  #effects: CoordinatorEffect[] = [];
  #now: Millis = 0;
  #dueAt: Millis = Infinity;

  handle(now: Millis, input: CoordinatorInput): CoordinatorEffect[] {
    this.#now = now;
    this.#effects = [];
    if (input.type === "tick") this.#tick();
    else if (input.type === "stored") this.#stored(input.record, input.ageMs);
    else if (input.type === "inherited") this.#outcomes.set(input.id, this.#after(input.keepMs));
    else {
      const progress = this.#open.get(input.id);
      if (progress !== undefined) this.#advance(progress, input);
      else if (input.type === "acknowledged") this.#acknowledge(input.id);
    }
    return this.#effects;
  }

  nextDeadline(): Millis | undefined {
    return this.#dueAt === Infinity ? undefined : this.#dueAt;
  }

  /** Whether phase two is complete, even if that is not stored yet. */
  isComplete(id: string): boolean {
    const phaseTwo = this.#open.get(id)?.phaseTwo;
    return phaseTwo?.untold.size === 0 && phaseTwo.unfinished.size === 0;
  }

  /** The participants whose votes are awaited; `undefined` before the commit request. */
  awaitedVotes(id: string): ReadonlySet<number> | undefined {
    return this.#open.get(id)?.ballot?.unverified;
  }

  /** Why a branch of a decided transaction is not finished; `undefined` if it is. */
  obstacle(id: string, gid: string): string | undefined {
    return this.#open.get(id)?.phaseTwo?.unfinished.get(gid)?.detail;
  }

  /** The branches in a store that their participants have failed to confirm. */
  *unconfirmedIn(store: string): Iterable<{ record: TxRecord; gid: string }> {
    for (const { record, phaseTwo } of this.#open.values()) {
      for (const { branch, tries } of phaseTwo?.unfinished.values() ?? []) {
        if (branch.store === store && tries > 0) yield { record, gid: branch.gid };
      }
    }
  }

  #stored(record: TxRecord, ageMs: Millis): void {
    const { id, timeoutMs, participants, branches } = record;
    let progress = this.#open.get(id);
    if (isFinished(record)) {
      this.#open.delete(id);
      if (!this.#outcomes.has(id)) this.#outcomes.set(id, this.#after(OUTCOME_MS));
      if (progress?.isAcknowledged) this.#acknowledge(id);
      return;
    }
    progress ??= { record, proposeAt: this.#after(timeoutMs - ageMs) };
    progress.record = record;
    this.#open.set(id, progress);
    if (record.state === "active" || progress.phaseTwo !== undefined) return;
    progress.proposeAt = Infinity;
    const decision = decisionOf(record);
    if (decision === undefined) {
      if (record.wasCommitting) progress.proposeAt = this.#after(FIRST_RETRY_MS);
      return;
    }
    const untried = { retryAt: Infinity, tries: 0, detail: "being finished" };
    progress.phaseTwo = {
      untold: new Set(participants.keys()),
      unfinished: new Map(branches.map((branch) => [branch.gid, { branch, ...untried }])),
    };
    for (const participant of participants.keys()) {
      this.#effects.push({ type: "tell", record, participant, decision });
    }
    // Recovery also finds branches whose enlistment was lost.
    this.#finishBranches(progress, (participant) => participant >= participants.length);
  }

  #advance(progress: Progress, input: Extract<CoordinatorInput, { id: string }>): void {
    const { record, ballot, phaseTwo } = progress;
    const { id, state, participants } = record;
    switch (input.type) {
      case "acknowledged":
        progress.isAcknowledged = true;
        return;
      case "reviewed":
        if (state === "in-doubt") progress.proposeAt = this.#after(LONGEST_RETRY_MS);
        return;
      case "found":
        // An earlier master began the vote. A live initiator repeats its request promptly.
        if (state !== "active" || ballot !== undefined) return;
        progress.proposeAt = Math.min(progress.proposeAt, this.#after(TX_STEP_MS));
        return;
      case "commit": {
        if (state !== "active" || ballot !== undefined) return;
        const { effects } = input;
        const unverified = new Set(participants.keys());
        progress.ballot = { voters: participants.length, effects, branches: [], unverified };
        for (const participant of unverified) {
          this.#effects.push({ type: "prepare", record, participant });
        }
        return this.#count(progress);
      }
      case "voted":
        ballot?.branches.push(...input.branches);
        if (state === "active") this.#effects.push({ ...input, type: "verify" });
        return;
      case "staged": {
        if (!ballot?.unverified.delete(input.participant)) return;
        const staged = [...ballot.effects?.staged ?? [], ...input.staged];
        ballot.effects = { ...ballot.effects, staged };
        return this.#count(progress);
      }
      case "verified":
        ballot?.unverified.delete(input.participant);
        return this.#count(progress);
      case "refused":
        if (state === "active") this.#propose({ op: "abort", id, reason: input.reason });
        return;
      case "told":
        phaseTwo?.untold.delete(input.participant);
        return this.#finishBranches(progress, (participant) => participant === input.participant);
      case "tried":
        return this.#tried(progress, input.gid, input.result);
    }
  }

  #count({ record: { id, state }, ballot }: Progress): void {
    if (state !== "active" || ballot?.unverified.size !== 0) return;
    const { voters: votes, branches, effects } = ballot;
    this.#propose({ op: "commit", id, votes, branches }, effects);
  }

  #finishBranches(progress: Progress, isChosen: (participant: number) => boolean): void {
    for (const [gid, unfinished] of progress.phaseTwo?.unfinished ?? []) {
      if (isChosen(parseGid(gid)?.participant ?? 0)) this.#try(progress, unfinished);
    }
    if (this.isComplete(progress.record.id)) this.#proposeEnd(progress);
  }

  #try({ record }: Progress, unfinished: Unfinished): void {
    unfinished.retryAt = Infinity;
    const decision = decisionOf(record) as Decision;
    this.#effects.push({ type: "finish", record, branch: unfinished.branch, decision });
  }

  #tried(progress: Progress, gid: string, { status, detail }: FinishResult): void {
    const { record: { id, state }, phaseTwo } = progress;
    const unfinished = phaseTwo?.unfinished.get(gid);
    if (unfinished === undefined) return;
    if (status === "done") {
      phaseTwo?.unfinished.delete(gid);
      if (this.isComplete(id)) this.#proposeEnd(progress);
      return;
    }
    unfinished.detail = detail;
    const pauseMs = backoffMs(FIRST_RETRY_MS, LONGEST_RETRY_MS, unfinished.tries++);
    unfinished.retryAt = this.#after(pauseMs);
    if (status === "missing" && state === "committing") this.#propose({ op: "hazard", id });
  }

  #proposeEnd(progress: Progress): void {
    const { id, state, timeoutMs } = progress.record;
    if (state === "in-doubt") {
      progress.proposeAt = Infinity;
      this.#effects.push({ type: "review", record: progress.record });
      return;
    }
    progress.proposeAt = this.#after(LONGEST_RETRY_MS);
    const reason = { code: "TIMEOUT", message: `it timed out (limit: ${timeoutMs} ms)` };
    this.#propose(state === "active" ? { op: "abort", id, reason } : { op: "finish", id });
  }

  #acknowledge(id: string): void {
    if (!this.#outcomes.delete(id)) return;
    this.#acknowledged.push(id);
    this.#after(LONGEST_RETRY_MS);
  }

  #tick(): void {
    const now = this.#now;
    if (now < this.#dueAt) return;
    let next = Infinity;
    for (const progress of this.#open.values()) {
      if (progress.proposeAt <= now) this.#proposeEnd(progress);
      next = Math.min(next, progress.proposeAt);
      for (const unfinished of progress.phaseTwo?.unfinished.values() ?? []) {
        if (unfinished.retryAt <= now) this.#try(progress, unfinished);
        next = Math.min(next, unfinished.retryAt);
      }
    }
    for (const [id, expiresAt] of this.#outcomes) {
      if (expiresAt > now) {
        next = Math.min(next, expiresAt + LONGEST_RETRY_MS);
        break;
      }
      this.#acknowledge(id);
    }
    while (this.#acknowledged.length > 0) {
      this.#effects.push({ type: "drop", ids: this.#acknowledged.splice(-TX_BATCH) });
    }
    this.#dueAt = Math.max(next, now + FIRST_RETRY_MS);
  }

  #propose(command: TxCommand, effects?: TxEffects): void {
    this.#effects.push({ type: "propose", command, effects });
  }

  /** A time at which the machine will be ticked. */
  #after(delayMs: Millis): Millis {
    this.#dueAt = Math.min(this.#dueAt, this.#now + delayMs);
    return this.#now + delayMs;
  }
}

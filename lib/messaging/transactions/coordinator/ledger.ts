import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import {
  type AbortReason,
  ABSENCE_MS,
  type Decision,
  KEPT_TRANSACTIONS,
  OPEN_TRANSACTIONS,
  originOf,
  OUTCOME_MS,
  PARTICIPANTS,
  type PreparedBranch,
  TX_REASON_CHARACTERS,
  type TxState,
} from "../protocol/mod.ts";

/** An enlisted participant. Its index in the record is the number in its branch id. */
export interface Enlistment {
  /** The member that hosts it. */
  readonly node: NodeId;
  /** The services whose calls stick to it, starting with the one that was called. */
  readonly services: readonly string[];
  /** Distinguishes a retried request from one by a member that has lost the branch. */
  readonly nonce: string;
  /** Whether whoever serves its service on that member can finish what it has prepared. */
  readonly isLocal: boolean;
}

/** What is stored of a transaction. Records are replaced, never changed. */
export interface TxRecord {
  /** Its id. */
  readonly id: string;
  /** Its state. */
  readonly state: TxState;
  /** Needed to make calls in it, since ids are public. */
  readonly secret: string;
  /** The principal that began it. */
  readonly owner?: string | undefined;
  /** Its idempotency id, qualified by its owner. */
  readonly key?: string | undefined;
  /** When it began, in milliseconds since 1970. */
  readonly startedAt: Millis;
  /** When it was committed or resolved, if its command said. No command may depend on it. */
  readonly decidedAt?: Millis;
  /** The time that it has to reach a decision. */
  readonly timeoutMs: Millis;
  /** The participants that were called. */
  readonly participants: readonly Enlistment[];
  /** What phase two must finish. */
  readonly branches: readonly PreparedBranch[];
  /** Why it was aborted. */
  readonly reason?: AbortReason;
  /** Whether a restore or forced cluster found it committing, with its keys and jobs applied. */
  readonly wasCommitting?: true;
  /** Whether it began with `deferLog`, so that its initiator takes its absence for an abort. */
  readonly isDeferred?: true;
}

/** A change to one transaction. All are safe to repeat. */
export type TxCommand =
  & { readonly id: string }
  & (
    | {
      op: "begin";
      /** Every version copies these into the record. */
      fields:
        & Pick<TxRecord, "secret" | "owner" | "key" | "startedAt" | "timeoutMs" | "isDeferred">
        & Partial<Pick<TxRecord, "participants">>;
    }
    | { op: "enlist"; participant: Enlistment }
    | { op: "commit"; votes: number; branches: readonly PreparedBranch[]; now?: Millis }
    | { op: "abort"; reason: AbortReason }
    | { op: "adopt"; branch: PreparedBranch; now: Millis }
    | { op: "resolve"; decision: Decision; now?: Millis }
    | { op: "hazard" | "finish" }
  );

/** What recovery does with a prepared branch. */
export type Verdict = Decision | "wait" | "in-doubt" | "foreign";

/** The decision of a transaction, if it has one. */
export function decisionOf({ state }: TxRecord): Decision | undefined {
  if (state === "active" || state === "in-doubt") return undefined;
  return state === "aborting" || state === "aborted" ? "abort" : "commit";
}

/** Whether nothing is left to do. */
export function isFinished({ state }: TxRecord): boolean {
  return state === "committed" || state === "aborted";
}

/** An active transaction after the decision to abort it. */
export function aborted(record: TxRecord, { code, message }: AbortReason): TxRecord {
  const reason = { code, message: message.slice(0, TX_REASON_CHARACTERS) };
  return { ...record, state: record.participants.length > 0 ? "aborting" : "aborted", reason };
}

/** A decided transaction after phase two. Any other is returned unchanged. */
export function finished(record: TxRecord): TxRecord {
  const decision = decisionOf(record);
  if (decision === undefined || isFinished(record)) return record;
  const end = decision === "commit" ? "committed" : "aborted";
  return { ...record, state: end, participants: [], branches: [] };
}

/** All transactions of a cluster. */
export class Ledger {
  /** The transactions by id. */
  readonly records: Map<string, TxRecord> = new Map();
  /** The ids of the unfinished ones. */
  readonly open: Set<string> = new Set();
  /** The clusters whose branches are ours: a restored cluster has a new id. */
  readonly clusters: Set<string> = new Set();
  /** Every resource that has had a branch, and so may hold the evidence of a lost commit. */
  readonly resources: Set<string> = new Set();
  /** The transaction that has or may have committed, by idempotency id. */
  readonly #byKey = new Map<string, TxRecord>();

  /** The transaction that holds an idempotency id. */
  holderOf(key: string | undefined): TxRecord | undefined {
    return key === undefined ? undefined : this.#byKey.get(key);
  }

  /** Stores a record. */
  set(record: TxRecord): void {
    const { id, key } = record;
    this.records.set(id, record);
    this.clusters.add(originOf(id).cluster);
    for (const { resource } of record.branches) if (resource !== null) this.resources.add(resource);
    if (isFinished(record)) this.open.delete(id);
    else this.open.add(id);
    if (decisionOf(record) === "abort") this.#freeKey(record);
    else if (key !== undefined) this.#byKey.set(key, record);
  }

  /** Discards the outcome of a finished transaction. */
  drop(id: string): void {
    const record = this.records.get(id);
    if (record === undefined || !isFinished(record)) return;
    this.records.delete(id);
    this.#freeKey(record);
  }

  /** The record after a command; the same object if nothing changes. Nothing is stored. */
  plan(command: TxCommand): TxRecord | CommandError {
    const { id } = command;
    const record = this.records.get(id);
    if (record !== undefined) return transition(record, command);
    const empty = { id, participants: [], branches: [] };
    if (command.op !== "begin" && command.op !== "adopt") {
      return new CommandError("TX_UNKNOWN", `Transaction ${id} is not known`);
    }
    const holder = command.op === "begin" ? this.holderOf(command.fields.key) : undefined;
    if (holder !== undefined) return holder;
    if (this.open.size >= OPEN_TRANSACTIONS || this.records.size >= KEPT_TRANSACTIONS) {
      return this.refusal();
    }
    if (command.op === "begin") return { ...empty, ...command.fields, state: "active" };
    const { now: startedAt, branch } = command;
    return { ...empty, state: "in-doubt", secret: "", startedAt, timeoutMs: 0, branches: [branch] };
  }

  /** The error for a transaction that there is no room for. */
  refusal(): CommandError {
    const what = `${this.open.size} open and ${this.records.size} stored transactions`;
    return new CommandError("TOO_MANY", `The cluster is at its limit with ${what}`);
  }

  /**
   * Each outcome with the time for which a new master must still keep it, the shortest first.
   *
   * @param wallTime the master's clock. It is trusted only up to the latest time in the ledger, so
   * that one clock that is ahead cannot free an idempotency id early.
   */
  outcomes(wallTime: Millis): { record: TxRecord; keepMs: Millis }[] {
    const records = [...this.records.values()];
    const now = Math.min(wallTime, records.reduce((max, each) => Math.max(max, each.startedAt), 0));
    return records.filter(isFinished).map((record) => {
      const { startedAt, timeoutMs, decidedAt = startedAt + timeoutMs } = record;
      const keepMs = Math.min(OUTCOME_MS, decidedAt + OUTCOME_MS - now);
      return { record, keepMs: record.isDeferred ? Math.max(keepMs, 2 * ABSENCE_MS) : keepMs };
    }).sort((a, b) => a.keepMs - b.keepMs);
  }

  /**
   * The records that change when later history may have been lost. An unfinished decision is
   * doubted too: a forced cluster adopts log entries that the lost majority may have overruled.
   */
  inherited(): TxRecord[] {
    return Array.from(this.open, (id) => this.records.get(id) as TxRecord)
      .filter(({ state }) => state === "active" || state === "aborting" || state === "committing")
      .map(({ key, ...record }) => ({
        ...record,
        // An aborted attempt has passed its idempotency id on.
        ...key && record.state !== "aborting" && { key },
        ...record.state === "committing" && { wasCommitting: true as const },
        state: "in-doubt",
      }));
  }

  /** Judges a branch. The ledger must have been confirmed current after the branch was listed. */
  verdict(id: string, current: { cluster: string; epoch: string | undefined }): Verdict {
    const record = this.records.get(id);
    if (record !== undefined) {
      return decisionOf(record) ?? (record.state === "active" ? "wait" : "in-doubt");
    }
    const { cluster, epoch } = originOf(id);
    if (cluster === current.cluster) return epoch === current.epoch ? "abort" : "in-doubt";
    return this.clusters.has(cluster) ? "in-doubt" : "foreign";
  }

  #freeKey({ id, key }: TxRecord): void {
    if (this.holderOf(key)?.id === id) this.#byKey.delete(key as string);
  }
}

/** The record after a command; the same object if nothing changes. */
export function transition(record: TxRecord, command: TxCommand): TxRecord {
  const { state, participants, branches } = record;
  switch (command.op) {
    case "begin":
      return record;
    case "enlist": {
      const [service = ""] = command.participant.services;
      const isKnown = participants.some(({ services }) => services.includes(service));
      if (state !== "active" || isKnown) return record;
      return participants.length < PARTICIPANTS
        ? { ...record, participants: [...participants, command.participant] }
        : aborted(record, {
          code: "TOO_MANY",
          message: `it has over ${PARTICIPANTS} participants`,
        });
    }
    case "commit":
      if (state !== "active") return record;
      if (command.votes !== participants.length) {
        return aborted(record, { code: "VOTED_NO", message: "a call arrived during the vote" });
      }
      return {
        ...record,
        state: command.votes > 0 ? "committing" : "committed",
        branches: command.branches,
        ...command.now !== undefined && { decidedAt: command.now },
      };
    case "abort":
      return state === "active" ? aborted(record, command.reason) : record;
    case "adopt":
      return state !== "in-doubt" || branches.some(({ gid }) => gid === command.branch.gid)
        ? record
        : { ...record, branches: [...branches, command.branch] };
    case "resolve": {
      if (state !== "in-doubt") return record;
      const { reason: _, wasCommitting: __, ...kept } = record;
      const rest = { ...kept, ...command.now !== undefined && { decidedAt: command.now } };
      const reason = { code: "CANCELLED", message: "an operator rolled it back" };
      return command.decision === "commit"
        ? { ...rest, state: "committing" }
        : { ...rest, state: "aborting", reason };
    }
    case "hazard":
      return state === "committing" ? { ...record, state: "hazard" } : record;
    case "finish":
      return finished(record);
  }
}

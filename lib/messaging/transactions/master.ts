import {
  ClusterError,
  MachineRunner,
  messageOf,
  type Millis,
  Signal,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { checkNotCron } from "../queues/protocol/mod.ts";
import {
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
  decisionOf,
  type Enlistment,
  isFinished,
  type TxCommand,
  type TxRecord,
} from "./coordinator/mod.ts";
import { DeferredRecords } from "./deferred_records.ts";
import { type Lingering, notMaster } from "./envelopes.ts";
import { GroupCommit } from "./group_commit.ts";
import { CONFIRMED, lossIn, type Members } from "./members.ts";
import {
  branchId,
  checkOperations,
  OPEN_TRANSACTIONS,
  originOf,
  parseGid,
  parseStaged,
  PHASE_TWO_MS,
  type PreparedBranch,
  STAGE_PREFIX,
  type TxEffects,
  type TxOutcome,
} from "./protocol/mod.ts";
import type { TransactionStore } from "./store.ts";

/** Open transactions from which changes wait a millisecond, to share one sync of the log. */
const GROUP_COMMIT_FROM = 6;
/** Milliseconds for which the end of a commit waits to share a later change's sync. */
const FINISH_DELAY_MS = 10;

/** What a master needs of its node. */
export interface MasterContext {
  /** The node. */
  readonly node: NodeContext;
  /** The other members. */
  readonly members: Members;
  /** The cluster's part of a transaction id. */
  readonly cluster: string;
  /** Decisions made on this node since it started. */
  readonly decisions: { commit: number; abort: number };
}

interface Watched {
  /** The last seen state. */
  record: TxRecord;
  readonly onChange: Signal;
  /** Its changes that are being stored. */
  writes: number;
}

/** Runs the coordinator for one term, and performs its effects. */
export class Master {
  readonly context: MasterContext;
  readonly store: TransactionStore;
  readonly coordinator: Coordinator = new Coordinator();
  readonly #runner: MachineRunner<CoordinatorInput, CoordinatorEffect>;
  /** The unfinished transactions. */
  readonly #watched = new Map<string, Watched>();
  /** Until when new transactions are refused, because recovery is waiting for room. */
  reservedUntil: Millis = -Infinity;
  /** By resource, the latest report of sessions that outlive their transactions. */
  readonly lingering: Map<string, { until: Millis; sessions: (Lingering & { since: Millis })[] }> =
    new Map();
  #isOver = false;
  readonly #group: GroupCommit;
  readonly #deferred = new DeferredRecords();

  /** Resumes whatever earlier masters left unfinished. */
  constructor(context: MasterContext, store: TransactionStore) {
    this.context = context;
    this.store = store;
    this.#group = new GroupCommit(context.node.ports.clock);
    this.#runner = new MachineRunner<CoordinatorInput, CoordinatorEffect>(
      context.node.ports.clock,
      this.coordinator,
      { type: "tick" },
      // The coordinator repeats what must not fail.
      (effect) => void this.#perform(effect).catch(() => {}),
    );
    for (const { record, keepMs } of store.ledger.outcomes(context.node.ports.clock.wallTime())) {
      this.input({ type: "inherited", id: record.id, keepMs });
    }
    for (const id of store.ledger.open) this.#observe(id);
  }

  input(input: CoordinatorInput): void {
    this.#runner.input(input);
  }

  /** A transaction, whether it is logged or deferred. */
  recordOf(id: string): TxRecord | undefined {
    return this.store.ledger.records.get(id) ?? this.#deferred.records.get(id);
  }

  /** The ids of the unfinished transactions. */
  get open(): ReadonlySet<string> {
    return this.store.ledger.open.union(this.#deferred.records);
  }

  /** Begins a transaction without logging it. Returns `false` if it has to be logged. */
  defer(record: TxRecord): boolean {
    if (!this.#isSteady || this.#watched.size >= OPEN_TRANSACTIONS / 2) return false;
    this.#deferred.records.set(record.id, record);
    this.#observe(record.id);
    return true;
  }

  /** Whether a change that starts now will apply to the current record, barring a failover. */
  isPredictable(id: string): boolean {
    // A handover could begin while a change waits for its group.
    const isImmediate = this.#watched.size < GROUP_COMMIT_FROM;
    return this.#isSteady && isImmediate && this.#watched.get(id)?.writes === 0;
  }

  get #isSteady(): boolean {
    return !this.#isOver && this.context.node.phase === "member" && this.store.isAppending === true;
  }

  /** The time since a transaction began. A wrong clock can only abort it early or late. */
  ageOf({ startedAt }: TxRecord): Millis {
    return Math.max(0, Math.round(this.context.node.ports.clock.wallTime() - startedAt));
  }

  /** Whether phase two is over, even if its end is not stored yet. */
  isComplete(record: TxRecord): boolean {
    return isFinished(record) || this.coordinator.isComplete(record.id);
  }

  /** Confirms that the ledger is current. */
  async confirm(): Promise<void> {
    await this.store.confirm();
    if (this.#isOver) throw notMaster();
  }

  /** Stores a change within `delayMs`, and acts on the result. */
  async apply(
    command: TxCommand,
    effects?: TxEffects,
    delayMs: Millis = this.#watched.size >= GROUP_COMMIT_FROM ? 1 : 0,
  ): Promise<TxRecord> {
    const watched = this.#watched.get(command.id);
    if (watched !== undefined) watched.writes++;
    try {
      return this.#deferred.apply(command) ?? await this.#log(command, effects, delayMs);
    } finally {
      if (watched !== undefined) watched.writes--;
      this.#observe(command.id);
    }
  }

  async #log(
    command: TxCommand,
    effects: TxEffects | undefined,
    delayMs: Millis,
  ): Promise<TxRecord> {
    await this.#group.join(delayMs);
    if (this.#isOver) throw notMaster();
    // A deferred `begin` needs no await: if it fails, the command fails as an unknown transaction.
    this.#logDeferred(command.id);
    const isDecision = command.op === "commit" || command.op === "resolve";
    const now = Math.round(this.context.node.ports.clock.wallTime());
    return await this.store.apply(isDecision ? { ...command, now } : command, effects);
  }

  #logDeferred(id: string): void {
    if (this.#isOver) return;
    const begin = this.#deferred.propose(id);
    if (begin !== undefined) this.store.apply(begin).catch(() => {});
  }

  /** Waits for the decision, and then briefly for phase two. */
  async outcome(id: string): Promise<TxOutcome> {
    const watched = this.#watched.get(id);
    if (watched !== undefined) {
      await this.#until(watched.onChange, () => watched.record.state !== "active");
      if (decisionOf(watched.record) !== undefined) {
        await this.#until(watched.onChange, () => this.isComplete(watched.record), PHASE_TWO_MS);
      }
    }
    const record = watched?.record ?? this.store.ledger.records.get(id);
    const decision = record && decisionOf(record);
    if (record === undefined || decision === undefined) {
      await this.confirm();
      return { outcome: "unknown", finished: false, ...this.#isAbsent(id) && { absent: true } };
    }
    const outcome = decision === "commit" ? "committed" : "aborted";
    const reply = { outcome, finished: this.isComplete(record), reason: record.reason } as const;
    return record.state === "hazard" && !reply.finished ? { ...reply, hazard: true } : reply;
  }

  /** Starts the log writes that are being delayed. */
  flush(): void {
    for (const id of this.#deferred.records.keys()) this.#logDeferred(id);
    this.#group.release();
  }

  stop(): void {
    this.#isOver = true;
    this.#runner.stop();
    this.#group.release();
    for (const { onChange } of this.#watched.values()) onChange.emit();
  }

  #isAbsent(id: string): boolean {
    const { cluster, epoch } = originOf(id);
    return cluster === this.context.cluster && epoch === this.store.epoch && !this.recordOf(id);
  }

  async #until(onChange: Signal, holds: () => boolean, withinMs?: Millis): Promise<void> {
    if (this.#isOver || holds()) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = withinMs ? this.context.node.ports.clock.setTimer(withinMs, resolve) : undefined;
    const unsubscribe = onChange.subscribe(() => (this.#isOver || holds()) && resolve());
    await promise;
    timer?.cancel();
    unsubscribe();
  }

  #observe(id: string): void {
    if (this.store.ledger.records.has(id)) this.#deferred.delete(id);
    const record = this.recordOf(id);
    if (record === undefined || this.#isOver) return;
    const before = this.#watched.get(id)?.record;
    const watched = this.#watched.get(id) ?? { record, onChange: new Signal(), writes: 0 };
    watched.record = record;
    if (isFinished(record)) this.#watched.delete(id);
    else this.#watched.set(id, watched);
    const decision = decisionOf(record);
    if (decision && before && !decisionOf(before)) this.context.decisions[decision]++;
    if (record.state !== before?.state && needsOperator(record)) {
      const message = `Transaction ${id} is in state ${record.state}: see muster tx show ${id}`;
      this.context.node.events.emit({ event: "warning", code: "TX_UNKNOWN", message });
    }
    this.input({ type: "stored", record, ageMs: this.ageOf(record) });
    watched.onChange.emit();
  }

  async #perform(effect: CoordinatorEffect): Promise<void> {
    const { members } = this.context;
    switch (effect.type) {
      case "prepare":
        return await this.#prepare(effect.record, effect.participant);
      case "verify":
        return await this.#verify(effect.id, effect.participant, effect.branches);
      case "propose":
        if (effect.command.op === "finish") return await this.#finish(effect.command);
        return await this.#propose(effect.command, effect.effects);
      case "tell": {
        const { record: { id, participants }, participant, decision } = effect;
        const { node } = participants[participant] as Enlistment;
        const request = { op: "tell", gid: branchId(id, participant), decision } as const;
        // A member that misses this asks for the decision itself.
        const result = await members.ask(node, request, PHASE_TWO_MS).then(() => CONFIRMED, lossIn);
        // The reply confirms its hooks, if it has any. Its databases still have to be checked.
        if (result) this.input({ type: "tried", id, gid: request.gid, result });
        return this.input({ type: "told", id, participant });
      }
      case "finish": {
        const { record: { id, participants }, branch, decision } = effect;
        const participant = participants[parseGid(branch.gid)?.participant ?? 0];
        const result = await members.finish(branch, decision, participant)
          .catch((error) => ({ status: "retry" as const, detail: messageOf(error) }));
        return this.input({ type: "tried", id, gid: branch.gid, result });
      }
      case "review":
        return await this.#review(effect.record)
          .finally(() => this.input({ type: "reviewed", id: effect.record.id }));
      case "drop":
        return await this.store.drop(effect.ids)
          .catch(() => effect.ids.forEach((id) => this.#observe(id)));
    }
  }

  /** An inherited commit stands if one branch has committed, or all are still prepared. */
  async #review({ id, branches }: TxRecord): Promise<void> {
    const { members } = this.context;
    const prepared = await Promise.all(branches.map((branch) => members.isPrepared(branch)));
    const markers = await Promise.all(
      branches.map(({ gid, resource }) =>
        resource === null
          ? []
          : members.askFinisher({ op: "committed", gid, resource }).catch(() => [])
      ),
    );
    if (prepared.every(Boolean) || markers.flat().length > 0) {
      await this.apply({ op: "resolve", id, decision: "commit" });
    }
  }

  async #prepare({ id, participants }: TxRecord, participant: number): Promise<void> {
    const { members } = this.context;
    const { node, services: [service] } = participants[participant] as Enlistment;
    try {
      const gid = branchId(id, participant);
      if (service?.startsWith(STAGE_PREFIX)) {
        const staged = parseStaged(await members.ask(node, { op: "staged", gid }));
        for (const effects of staged) checkNotCron({ op: "commit", effects });
        return this.input({ type: "staged", id, participant, staged });
      }
      const branches = await members.ask(node, { op: "prepare", gid });
      this.input({ type: "voted", id, participant, branches });
    } catch (error) {
      const who = `"${service}" on ${members.nameOf(node)}`;
      this.#refuse(id, "VOTED_NO", `${who} did not prepare: ${messageOf(error)}`);
    }
  }

  async #verify(
    id: string,
    participant: number,
    branches: readonly PreparedBranch[],
  ): Promise<void> {
    try {
      for (const { gid, resource } of branches) {
        if (resource !== null) {
          await this.context.members.askFinisher({ op: "verify", gid, resource });
        }
      }
      this.input({ type: "verified", id, participant });
    } catch (error) {
      this.#refuse(id, "NOT_PREPARED", messageOf(error));
    }
  }

  /**
   * The initiator does not wait for the end to be stored. That of a commit in databases can be
   * delayed too: if it is lost, the next master reads the markers again, and a restore from a
   * backup of that moment treats it as in flight. Only their own member can confirm hooks
   * without a shared store.
   */
  async #finish(command: TxCommand): Promise<void> {
    const { record, onChange } = this.#watched.get(command.id) ?? {};
    onChange?.emit();
    const canWait = this.context.node.phase === "member" && record?.state === "committing" &&
      record.branches.every(({ resource, store }) => resource !== null || store !== undefined);
    await this.apply(command, undefined, canWait ? FINISH_DELAY_MS : undefined);
  }

  async #propose(command: TxCommand, effects: TxEffects | undefined): Promise<void> {
    try {
      if (effects?.staged) checkOperations(effects);
      await this.apply(command, effects);
    } catch (error) {
      // If the commit was stored after all, the abort changes nothing.
      const { code, message } = ClusterError.from(error);
      if (command.op === "commit") this.#refuse(command.id, code, message);
    }
  }

  #refuse(id: string, code: string, message: string): void {
    this.input({ type: "refused", id, reason: { code, message } });
  }
}

/** Whether a transaction may stay unfinished until an operator acts. */
export function needsOperator({ state }: Pick<TxRecord, "state">): boolean {
  return state === "in-doubt" || state === "hazard";
}

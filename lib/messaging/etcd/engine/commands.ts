import { ClusterError, invariant } from "../../../base/core/mod.ts";
import type { CallerDeadline, Doubt } from "../../../cluster/state/access/mod.ts";
import {
  CommandError,
  type CommandResult,
  type Delete,
  evaluate,
  lockKey,
  type LockRelease,
  type Outcome,
  type Transaction,
} from "../../../cluster/state/store/mod.ts";
import { deleteFromFull } from "./full_etcd.ts";
import { answerBytesOf, isCompacted } from "./errors.ts";
import type { KeyNames } from "./key_names.ts";
import { ROUNDS } from "./limits.ts";
import { forgotten } from "./locks.ts";
import { judgeOrder, orderCompares } from "./order_compares.ts";
import { type Plan, planCommand, type PlannedCommand } from "./plans.ts";
import { rangesToReplay } from "./replay.ts";
import type { EtcdRequests } from "./requests.ts";
import { doneAndTooLarge, type Sending, type StampedRequests } from "./stamped_requests.ts";
import type { StampVerdict } from "./stamps.ts";
import { putOf } from "./values.ts";

/** Applies key commands exactly once, each as one etcd transaction. */
export class KeyCommands {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #stamped: StampedRequests;

  constructor(names: KeyNames, requests: EtcdRequests, stamped: StampedRequests) {
    this.#names = names;
    this.#requests = requests;
    this.#stamped = stamped;
  }

  /** Executes a validated command. */
  apply(command: PlannedCommand, sending: Sending): Promise<Outcome> {
    if (command.type === "transaction" && orderCompares(command).length > 0) {
      return this.#applyJudged(command, sending);
    }
    const plan = planCommand(this.#names, command);
    if (plan instanceof CommandError) return Promise.resolve(this.#failed(plan));
    if (isReading(command)) return this.#read(plan, sending);
    return this.#stamped.send(sending, plan.txn, [], onlyKeyOf(command))
      .then((verdict) => this.#outcomeOf(command, sending, plan, verdict));
  }

  /** Deletes keys without a stamp, since a full etcd accepts only deletions. */
  async makeRoom(
    command: Delete | LockRelease,
    caller: CallerDeadline,
    doubt: Doubt,
  ): Promise<Outcome> {
    const plan = planCommand(this.#names, command);
    if (plan instanceof CommandError) return this.#failed(plan);
    const ranges = (plan.txn.success ?? []).flatMap((each) =>
      "requestDeleteRange" in each ? [each.requestDeleteRange] : []
    );
    const deleted = await deleteFromFull(this.#requests, ranges, caller, doubt);
    if (deleted instanceof CommandError) return this.#failed(deleted);
    const result: CommandResult = command.type === "delete"
      ? { type: "delete", deleted }
      : { type: "done", changed: deleted > 0 };
    return { ok: true, revision: this.#requests.revision, result };
  }

  /** A read-only transaction is safe to repeat, so it needs no stamp and uses no revision. */
  async #read(plan: Plan, { caller }: Sending): Promise<Outcome> {
    const { succeeded, responses, header } = await this.#requests.ask("txn", plan.txn, caller);
    const result = plan.read({ succeeded, responses, revision: header.revision });
    invariant(result !== undefined, "reads tell all that they found");
    return { ok: true, revision: header.revision, result };
  }

  /** Evaluates here what etcd cannot compare, and retries if those keys change meanwhile. */
  async #applyJudged(command: Transaction, sending: Sending): Promise<Outcome> {
    const keys = new Set(orderCompares(command).map(({ key }) => key));
    const ranges = Array.from(keys, (key) => ({ key: this.#names.key(key) }));
    for (let round = 0; round < ROUNDS; round++) {
      const { kvs } = await this.#stamped.read(ranges, sending.caller);
      const { transaction, guards, isRefuted } = judgeOrder(this.#names, command, kvs);
      const plan = planCommand(this.#names, transaction);
      if (plan instanceof CommandError) return this.#failed(plan);
      const verdict = await this.#stamped.send(sending, plan.txn, guards);
      if (!(verdict instanceof CommandError) && verdict.kind === "changed") continue;
      const outcome = await this.#outcomeOf(command, sending, plan, verdict);
      // If an earlier attempt applied it, its result comes from the keys as they were then.
      const isDoneNow = !(verdict instanceof CommandError) && verdict.kind === "done";
      if (!isRefuted || !isDoneNow) return outcome;
      if (!outcome.ok || outcome.result.type !== "transaction") return outcome;
      return { ...outcome, result: { ...outcome.result, succeeded: false } };
    }
    return this.#failed(
      new CommandError(
        "OVERLOADED",
        "Too much contention on the compared keys: nothing was changed",
      ),
    );
  }

  #outcomeOf(
    command: PlannedCommand,
    sending: Sending,
    plan: Plan,
    verdict: StampVerdict | CommandError,
  ): Outcome | Promise<Outcome> {
    if (verdict instanceof CommandError) return this.#failed(verdict);
    if (verdict.kind === "before") return this.#replay(command, sending, verdict.revision);
    if (verdict.kind !== "done") return this.#failed(forgotten());
    const { revision } = verdict.answer;
    const result = plan.read(verdict.answer);
    return result === undefined
      ? this.#replay(command, sending, revision)
      : { ok: true, revision, result };
  }

  /** Recomputes the result of a command applied at `revision` from the keys just before it. */
  async #replay(command: PlannedCommand, { caller }: Sending, revision: number): Promise<Outcome> {
    try {
      const ranges = rangesToReplay(this.#names, command);
      const { kvs } = await this.#stamped.read(ranges, caller, revision - 1);
      const puts = kvs.map((kv) => putOf(this.#names, kv));
      if (command.type === "lock-release") {
        const key = lockKey(command.name, command.lease);
        const result: CommandResult = {
          type: "done",
          changed: puts.some((put) => put.key === key),
        };
        return { ok: true, revision, result };
      }
      const done = evaluate(command, puts, revision - 1);
      return done instanceof CommandError
        ? { ok: false, revision, error: done.error }
        : { ok: true, revision, result: done.result };
    } catch (error) {
      if (answerBytesOf(error) !== undefined) throw doneAndTooLarge(error);
      if (!isCompacted(error)) throw error;
      throw new ClusterError(
        "COMPACTED",
        `The command was applied at revision ${revision}, but its result is no longer available`,
        { cause: error, details: { outcome: "done", revision } },
      );
    }
  }

  #failed({ error }: CommandError): Outcome {
    return { ok: false, revision: this.#requests.revision, error };
  }
}

/** The key of a single-key command. */
function onlyKeyOf(command: PlannedCommand): string | undefined {
  const { type } = command;
  return type === "put" || type === "cas" || type === "delete" ? command.key : undefined;
}

/** Whether both branches of a transaction only read. */
function isReading(command: PlannedCommand): boolean {
  return command.type === "transaction" &&
    [...command.then ?? [], ...command.else ?? []]
      .every(({ type }) => type === "get" || type === "list");
}

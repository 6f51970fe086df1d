import type {
  EtcdCompare,
  EtcdResponseOp,
  EtcdTxnRequest,
} from "../../../base/etcd_protocol/mod.ts";
import { invariant } from "../../../base/core/mod.ts";
import {
  CommandError,
  type CommandResult,
  type CompareAndSet,
  type Delete,
  type KeyValue,
  lockKey,
  type LockRelease,
  type Operation,
  type OperationResult,
  type Put,
  type Transaction,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { ETCD_OPERATIONS, STAMPED_OPERATIONS } from "./limits.ts";
import { compareOf, type OperationPlan, planOperation, rangeOf } from "./operations.ts";
import { encodeValue, keyValueOf } from "./values.ts";

/** The commands that map to one etcd transaction. */
export type PlannedCommand = Put | Delete | CompareAndSet | Transaction | LockRelease;

/** etcd's response to a planned transaction. */
export interface PlanAnswer {
  readonly succeeded: boolean;
  readonly responses: readonly EtcdResponseOp[];
  readonly revision: number;
}

/** A command, translated for etcd. */
export interface Plan {
  readonly txn: EtcdTxnRequest;
  /** Builds the command's result; `undefined` if the response is insufficient. */
  read(answer: PlanAnswer): CommandResult | undefined;
}

/** Translates a validated command. */
export function planCommand(names: KeyNames, command: PlannedCommand): Plan | CommandError {
  switch (command.type) {
    case "put":
    case "delete": {
      const plan = planOperation(names, command, true);
      return {
        txn: { success: plan.requests },
        // The result of such an operation is that of the command.
        read: ({ responses }) => plan.read(responses) as CommandResult | undefined,
      };
    }
    case "cas":
      return planCompareAndSet(names, command);
    case "transaction":
      return planTransaction(names, command);
    case "lock-release": {
      const claim = { type: "delete", key: lockKey(command.name, command.lease) } as const;
      const plan = planOperation(names, claim, true);
      return {
        txn: { success: plan.requests },
        read: ({ responses }) => {
          const result = plan.read(responses);
          return { type: "done", changed: result?.type === "delete" && result.deleted > 0 };
        },
      };
    }
  }
}

function planCompareAndSet(names: KeyNames, command: CompareAndSet): Plan {
  const { expect, value, lease } = command;
  const key = names.key(command.key);
  const compare: EtcdCompare = "value" in expect
    ? { key, result: "EQUAL", target: "VALUE", value: encodeValue(expect.value) }
    : "revision" in expect
    ? { key, result: "EQUAL", target: "MOD", modRevision: expect.revision }
    : { key, result: "EQUAL", target: "VERSION", version: 0 };
  const put = planOperation(names, { ...command, type: "put" }, true);
  return {
    txn: { compare: [compare], success: put.requests, failure: [{ requestRange: { key } }] },
    read: ({ succeeded, responses, revision }) => {
      if (succeeded) {
        const written = put.read(responses);
        invariant(written?.type === "put", "a put tells what it made");
        const { createRevision, version } = written;
        const entry: KeyValue = {
          key: command.key,
          value,
          createRevision,
          modRevision: revision,
          version,
        };
        if (lease !== undefined) entry.lease = lease;
        return { type: "cas", succeeded, entry };
      }
      const [kv] = rangeOf(responses[0]).kvs;
      return { type: "cas", succeeded, entry: kv === undefined ? null : keyValueOf(names, kv) };
    },
  };
}

/** `command` must have no `<` or `>` on values: see `order_compares.ts`. */
function planTransaction(names: KeyNames, command: Transaction): Plan | CommandError {
  const compare = (command.if ?? []).map((each) => compareOf(names, each));
  invariant(compare.every((each) => each !== undefined), "the order of values is judged before");
  const [success, failure] = [command.then, command.else].map((each) => planBranch(names, each));
  const txn = {
    compare,
    success: requestsOf(success),
    failure: requestsOf(failure),
  };
  if (operationsOf(txn) > STAMPED_OPERATIONS) return tooMany();
  return {
    txn,
    read: ({ succeeded, responses }) => {
      const results = readBranch((succeeded ? success : failure) ?? [], responses);
      return results && { type: "transaction", succeeded, results };
    },
  };
}

function planBranch(names: KeyNames, operations: readonly Operation[] = []): OperationPlan[] {
  const plan = (tells: boolean) => operations.map((each) => planOperation(names, each, tells));
  const telling = plan(true);
  return requestsOf(telling).length <= STAMPED_OPERATIONS ? telling : plan(false);
}

function requestsOf(plans: readonly OperationPlan[] = []) {
  return plans.flatMap((plan) => plan.requests);
}

function readBranch(
  plans: readonly OperationPlan[],
  responses: readonly EtcdResponseOp[],
): OperationResult[] | undefined {
  const results: OperationResult[] = [];
  let at = 0;
  for (const { requests, read } of plans) {
    const result = read(responses.slice(at, at += requests.length));
    if (result === undefined) return undefined;
    results.push(result);
  }
  return results;
}

/** Counts operations as etcd does: a level's longest list plus its largest nested count. */
export function operationsOf({ compare, success, failure }: EtcdTxnRequest): number {
  const requests = [...success ?? [], ...failure ?? []];
  const below = requests.map((each) => "requestTxn" in each ? operationsOf(each.requestTxn) : 0);
  const here = Math.max(compare?.length ?? 0, success?.length ?? 0, failure?.length ?? 0);
  return here + Math.max(0, ...below);
}

/** The error for a transaction with too many operations. */
export function tooMany(): CommandError {
  return new CommandError(
    "TOO_LARGE",
    `etcd allows ${ETCD_OPERATIONS} operations per transaction, and two are reserved for ` +
      `deduplication: use at most ${STAMPED_OPERATIONS}`,
    { limit: STAMPED_OPERATIONS },
  );
}

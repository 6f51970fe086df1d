import { badRequest, ClusterError, type Need } from "../../../base/core/mod.ts";
import {
  boolean,
  expect,
  integer,
  object,
  oneOf,
  operation,
  refined,
  reply,
  type ReplyIn,
  type RequestIn,
  type Shape,
  type Signatures,
  string,
  type TableService,
  tableService,
} from "../../../base/core/shapes/mod.ts";
import {
  batch,
  EFFECT_FIELDS,
  jobResult,
  needsOfEffects,
  queueName,
  shortId,
} from "../../queues/protocol/mod.ts";
import { isResourceName, isTransactionId } from "./ids.ts";
import { DECISION_OPERATIONS, TX_TIMEOUT_MAX_MS, TX_TIMEOUT_MIN_MS } from "./limits.ts";
import type {
  AbortReason,
  StagedEffects,
  TxDetails,
  TxEffects,
  TxOutcome,
  TxSummary,
} from "./model.ts";

/** What stands for a service in the branch that holds a member's staged job operations. */
export const STAGE_PREFIX = "queues of ";
/** The service by which a node sends a `BranchRequest` to one of its participants. */
export const BRANCH_SERVICE = "muster.branch";

const id = expect("a transaction id, as muster tx list prints it", isTransactionId);
const done = batch(object({ queue: queueName, token: shortId }, { result: jobResult }));
const effects = refined<TxEffects>(object({}, { ...EFFECT_FIELDS, done }), checkCommitted);
const jobEffects = { jobs: EFFECT_FIELDS.jobs, done };
const effectRights = {
  description: "the rights for each effect",
  needs: ({ effects = {} }: { effects?: TxEffects }): Need[] => [
    ...needsOfEffects(effects),
    ...effects.done?.map(({ queue }): Need => ({ action: "consume", name: queue })) ?? [],
  ],
};
const outcome = reply<TxOutcome>("an outcome");

/**
 * Every transaction operation. Validation, types, rights and the manual derive from it.
 *
 * @internal Its type is inferred.
 */
export const TX_OPERATIONS = {
  begin: operation({
    description: "Starts a transaction.",
    request: object({}, {
      timeoutMs: integer(TX_TIMEOUT_MIN_MS, TX_TIMEOUT_MAX_MS),
      idempotencyId: shortId as Shape<string | undefined>,
      acknowledged: batch(id),
      deferLog: boolean,
    }),
    // `tx` is `null` if a transaction with that `idempotencyId` has committed.
    reply: reply<{ id: string; tx: string | null; finished: boolean; deferred?: true }>(
      "`{id, tx, finished}`",
    ),
    rights: ["transact"],
  }),
  commit: operation({
    description: "Collects the votes and decides. Only the owner may.",
    request: object({ id }, { effects }),
    reply: outcome,
    rights: ["transact", effectRights],
  }),
  stage: operation({
    description: "Adds `jobs` and `done` to another caller's transaction. Never repeat it.",
    request: object({
      tx: string,
      effects: refined<TxEffects>(object({}, jobEffects), checkStaged),
    }),
    reply: reply<null>("`null`"),
    rights: [effectRights],
  }),
  abort: operation({
    description: "Aborts a transaction unless it is decided. Only the owner or an operator may.",
    request: object({ id }, { reason: string }),
    reply: outcome,
    rights: [["transact", "operate"]],
  }),
  list: operation({
    description: "Lists the oldest unfinished transactions.",
    request: object({}, {
      inDoubt: boolean,
      resource: expect<string | undefined>("a resource name", isResourceName),
    }),
    reply: reply<{ transactions: TxSummary[]; total: number }>("`{transactions, total}`"),
    rights: ["see"],
  }),
  show: operation({
    description: "Describes a transaction. Only the owner and operators see error messages.",
    request: object({ id }),
    reply: reply<TxDetails>("as `muster tx show --json`"),
    rights: ["see"],
  }),
  resolve: operation({
    description: "Decides a transaction that is in doubt: `commit` or `abort`.",
    request: object({ id, decision: oneOf("commit", "abort") }),
    reply: outcome,
    rights: ["operate"],
  }),
  forget: operation({
    description: "Stops trying to finish a decided transaction.",
    request: object({ id }),
    reply: outcome,
    rights: ["operate"],
  }),
};

/** The system service that takes a {@linkcode TxRequest} at any member. */
export const TRANSACTIONS: TableService<typeof TX_OPERATIONS> = /* @__PURE__ */ tableService(
  "muster.tx",
  { from: "anyone" },
  TX_OPERATIONS,
);

/** Every operation by name, as a pair of its arguments and its reply. */
export type TxOperations = Signatures<typeof TX_OPERATIONS>;

/** A request, as it travels. */
export type TxRequest = RequestIn<typeof TX_OPERATIONS>;

/** The reply to a request. */
export type TxReply<Request extends TxRequest> = ReplyIn<typeof TX_OPERATIONS[Request["op"]]>;

function checkCommitted(effects: TxEffects): void {
  checkOperations(effects);
  if (effects.keys?.some((operation) => "lease" in operation)) {
    throw badRequest("A distributed transaction cannot attach a key to a lease");
  }
}

function checkStaged(effects: TxEffects): void {
  checkOperations(effects);
  // An empty one would need no right, and count against no limit on operations.
  if (!effects.jobs?.length && !effects.done?.length) {
    throw badRequest('"effects" must have an item in "jobs" or "done"');
  }
}

/** Throws `TOO_LARGE` if a decision cannot carry that many operations. */
export function checkOperations({ staged = [], ...own }: TxEffects): void {
  const lists = [own, ...staged].flatMap((each) => Object.values(each).filter(Array.isArray));
  if (lists.flat().length <= DECISION_OPERATIONS) return;
  throw new ClusterError(
    "TOO_LARGE",
    `A transaction has at most ${DECISION_OPERATIONS} compares, key writes and job operations`,
  );
}

const staged = batch(object({}, { ...jobEffects, principal: shortId }));

/** Validates the job operations that a member votes with. */
export function parseStaged(data: unknown): StagedEffects[] {
  staged(data, "staged");
  return data as StagedEffects[];
}

/** The error for a transaction that did not commit, and never will. */
export function txAborted(id: string, { code, message }: AbortReason): ClusterError {
  return new ClusterError("TX_ABORTED", `Transaction ${id} was aborted: ${message}`, {
    details: { transaction: id, reason: code },
  });
}

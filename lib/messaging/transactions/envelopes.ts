import {
  ClusterError,
  isId,
  isJsonObject,
  type Json,
  type Millis,
  type Need,
  NO_NEEDS,
  type NodeId,
  OPERATE_NEEDS,
} from "../../base/core/mod.ts";
import {
  boolean,
  expect,
  integer,
  needsOfOperation,
  nullable,
  object,
  oneOf,
  reply,
  type ReplyIn,
  type RequestIn,
  requestsOf,
  type Shape,
  shape,
  type SingleService,
  singleService,
  string,
  type TableService,
  tableService,
  tagged,
  type TypeOf,
} from "../../base/core/shapes/mod.ts";
import { batch, JOB_MARKER_MS, type JobMarker, shortId as name } from "../queues/protocol/mod.ts";
import { RECOVER_SERVICE } from "../../base/rpc/mod.ts";
import type { Enlistment, FinishResult, Verdict } from "./coordinator/mod.ts";
import {
  type Decision,
  isJobId,
  isResourceName,
  isStoreName,
  isTransactionId,
  parseGid,
  type PreparedBranch,
  type StagedEffects,
  TRANSACTIONS,
  TX_OPERATIONS,
  type TxRequest,
} from "./protocol/mod.ts";

/**
 * Starts the idempotency id of a queued job, whose next attempt thereby aborts one that was left
 * open. A committed job is done, so its outcome need not outlast the acknowledgement.
 */
export const JOB_ID_PREFIX = "muster.job ";

/** The sender of a request. */
export interface TxCaller {
  /** The client in a secured cluster; absent for members. */
  readonly principal?: string | undefined;
  /** The trace context of a commit that enqueues jobs. */
  readonly traceparent?: string | undefined;
  /** Whether it may abort the transactions of others. */
  readonly isOperator?: boolean | undefined;
}

/** A request on its way from a member to the master. */
export interface MasterEnvelope extends TxCaller {
  /** The request of a client, or of the member itself. */
  readonly request: TxRequest | HostRequest;
}

/** The reply to `enlist`: the participant that has the service, which may be an earlier one. */
export interface Enlisted extends Pick<Enlistment, "node" | "nonce"> {
  /** Its number. */
  readonly participant: number;
  /** The time left until the transaction times out. */
  readonly leftMs: Millis;
}

const gid = expect("a branch id", (value) => parseGid(value) !== undefined);
const resource = expect("a resource name", isResourceName);
const decision = oneOf("commit", "abort");
const services: Shape<readonly string[]> = batch(name);
const job = expect("a job id", isJobId);
const standIn: Shape<string | undefined> = name;
const participant: Shape<Enlistment | undefined> = object({
  node: expect<NodeId>("a node id", isId),
  services,
  nonce: name,
  isLocal: boolean,
});
// `detail` says why a node could not end the session, and what an operator can do.
const lingering = object({ gid, detail: string });
const STORE_REPORT = {
  store: expect("a store name", isStoreName),
  // Anybody may have prepared something under a similar name, which must not stop the recovery.
  prepared: batch(string),
  // Those that are still at work, and hold locks.
  open: batch(string),
  // Those that the worker has finished since its last report.
  finished: batch(string),
};
const storeReport = object(STORE_REPORT);
const jobsCommitted = { request: object({ resource, jobs: batch(job) }), reply: reply<string[]>() };
const jobsFingerprint = { request: object({ resource }), reply: reply<string>() };

/** What a member asks of the master on its own behalf. */
const HOST_OPERATIONS = {
  /** Finds the participant that has a service, and enlists this one if there is none. */
  enlist: {
    request: object(
      { id: expect<string>("a transaction id", isTransactionId), secret: name, service: name },
      { participant },
    ),
    reply: reply<Enlisted | null>(),
  },
  /** Asks what to do with branches. Only `isPrepared` ones are recorded as in doubt. */
  judge: {
    request: object({
      branches: batch(object({ gid, resource: nullable(resource) })),
      isPrepared: boolean,
    }),
    reply: reply<Verdict[]>(),
  },
  /** A participant of those services has finished a branch of its own hooks. */
  confirm: { request: object({ gid, services }), reply: reply<null>() },
  /** Asks which branches a worker of that program should commit and abort in its store. */
  recover: {
    request: object({ program: name, ...STORE_REPORT }),
    reply: reply<Record<Decision | "keep", string[]>>(),
  },
  /** Replaces the list of a resource's sessions that outlive their aborted transactions. */
  lingering: { request: object({ resource, sessions: batch(lingering) }), reply: reply<null>() },
  /** Asks which one-phase jobs have committed in a resource that this member lacks. */
  "jobs-committed": jobsCommitted,
  /** Asks for the fingerprint of such a resource. */
  "jobs-fingerprint": jobsFingerprint,
  /** Asks which of these markers may be deleted. */
  obsolete: { request: object({ gids: batch(string) }), reply: reply<string[]>() },
};

/** What the master asks of a member that hosts a participant or has a resource. */
const MEMBER_OPERATIONS = {
  prepare: { request: object({ gid }), reply: reply<PreparedBranch[]>() },
  /** Takes the place of `prepare` for a branch of job operations, and returns those. */
  staged: { request: object({ gid }), reply: reply<StagedEffects[]>() },
  /** Any local participant of `service`, or worker of `program`, may stand in for a lost one. */
  tell: {
    request: object({ gid, decision }, { service: standIn, program: standIn }),
    reply: reply<void>(),
  },
  verify: { request: object({ gid, resource }), reply: reply<void>() },
  committed: { request: object({ gid, resource }), reply: reply<string[]>() },
  finish: { request: object({ gid, resource, decision }), reply: reply<FinishResult>() },
  "jobs-fingerprint": jobsFingerprint,
  // These are the methods of `JobDatabase`.
  "jobs-committed": jobsCommitted,
  "jobs-recover": jobsCommitted,
  "jobs-fence": {
    request: object({ resource, job, token: name }),
    reply: reply<JobMarker | null>(),
  },
  "jobs-prune": {
    request: object({ resource, epochs: batch(job), ageMs: integer(JOB_MARKER_MS) }),
    reply: reply<boolean>(),
  },
};

/** The name of an operation that a member asks of the master. */
export type HostOp = keyof typeof HOST_OPERATIONS;
/** A member's own request to the master. */
export type HostRequest = RequestIn<typeof HOST_OPERATIONS>;
/** Sends such a request to the master, and repeats it across failovers. */
export type AskMaster = <Op extends HostOp>(
  request: HostRequest & { op: Op },
) => Promise<ReplyIn<typeof HOST_OPERATIONS[Op]>>;

/** The name of an operation that the master asks of a member. */
export type MemberOp = keyof typeof MEMBER_OPERATIONS;
/** The master's request to a member. */
export type MemberRequest = RequestIn<typeof MEMBER_OPERATIONS>;
/** The member's reply. */
export type MemberReply<Op extends MemberOp = MemberOp> = ReplyIn<typeof MEMBER_OPERATIONS[Op]>;

/** What a worker has found in a store that the workers on other members share. */
export type StoreReport = TypeOf<typeof storeReport>;
/** A database session that a node could not end. */
export type Lingering = TypeOf<typeof lingering>;

const hostRequest = tagged("op", requestsOf(HOST_OPERATIONS));
const anyRequest = shape<TxRequest | HostRequest>({}, (value, field) => {
  if (isHostRequest(value)) hostRequest(value, field);
  else TRANSACTIONS.parse(value);
});

/** The system service that takes the requests of members, and of their clients, at the master. */
export const TX_MASTER: SingleService<MasterEnvelope, Json> = singleService<MasterEnvelope, Json>(
  "muster.tx-master",
  { from: "member" },
  {
    request: object({ request: anyRequest }, {
      principal: name,
      isOperator: boolean,
      traceparent: name,
    }),
    reply: reply(),
    rights: [{ description: "those of the request", needs: needsOfEnvelope }],
  },
);

/** The system service that takes a {@linkcode MemberRequest}. */
export const TX_MEMBER: TableService<typeof MEMBER_OPERATIONS> = tableService(
  "muster.tx-member",
  { from: "voter" },
  MEMBER_OPERATIONS,
);

/** Validates what a worker reports of its store. */
export function parseStoreReport(body: unknown): StoreReport {
  storeReport(body, RECOVER_SERVICE);
  return body as StoreReport;
}

function isHostRequest(value: unknown): value is HostRequest {
  return isJsonObject(value) && Object.keys(HOST_OPERATIONS).includes(value["op"] as string);
}

function needsOfEnvelope({ request, isOperator }: MasterEnvelope): readonly Need[] {
  if (isHostRequest(request)) return NO_NEEDS;
  if (request.op === "abort" && isOperator) return OPERATE_NEEDS;
  return needsOfOperation(TX_OPERATIONS[request.op], request);
}

/** The error that makes a member ask the next master. */
export function notMaster(): ClusterError {
  return new ClusterError("NOT_MASTER", "This node is not the master");
}

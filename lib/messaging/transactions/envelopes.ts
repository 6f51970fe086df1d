import {
  ClusterError,
  isId,
  isJsonObject,
  type Json,
  type Need,
  NO_NEEDS,
  OPERATE_NEEDS,
} from "../../base/core/mod.ts";
import {
  boolean,
  expect,
  integer,
  needsOfOperation,
  object,
  oneOf,
  string,
  tagged,
} from "../../base/core/shapes/mod.ts";
import { batch, JOB_MARKER_MS, shortId as name } from "../queues/protocol/mod.ts";
import { RECOVER_SERVICE } from "../../base/rpc/mod.ts";
import {
  type HostRequest,
  MEMBER_SERVICE,
  type MemberRequest,
  type StoreReport,
} from "./members.ts";
import {
  isJobId,
  isResourceName,
  isStoreName,
  isTransactionId,
  parseGid,
  parseTxRequest,
  TX_OPERATIONS,
  type TxRequest,
} from "./protocol/mod.ts";

/** The system service that takes a {@linkcode MasterEnvelope}. */
export const MASTER_SERVICE = "muster.tx-master";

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

const gid = expect("a branch id", (value) => parseGid(value) !== undefined);
const resource = expect("a resource name", (value) => value === null || isResourceName(value));
const decision = oneOf("commit", "abort");
const services = batch(name);
const job = expect("a job id", isJobId);
const jobsIn = object({ resource, jobs: batch(job) });
const STORE_REPORT = {
  store: expect("a store name", isStoreName),
  // Anybody may have prepared something under a similar name, which must not stop the recovery.
  prepared: batch(string),
  open: batch(string),
  finished: batch(string),
};
const storeReport = object(STORE_REPORT);

const HOST_REQUESTS = {
  enlist: object({ id: expect("a transaction id", isTransactionId), secret: name, service: name }, {
    participant: object({
      node: expect("a node id", isId),
      services,
      nonce: name,
      isLocal: boolean,
    }),
  }),
  judge: object({ branches: batch(object({ gid, resource })), isPrepared: boolean }),
  confirm: object({ gid, services }),
  recover: object({ program: name, ...STORE_REPORT }),
  lingering: object({ resource, sessions: batch(object({ gid, detail: string })) }),
  "jobs-committed": jobsIn,
  "jobs-fingerprint": object({ resource }),
  obsolete: object({ gids: batch(string) }),
};
const hostRequest = tagged("op", HOST_REQUESTS);

function isHostRequest(value: unknown): value is HostRequest {
  return isJsonObject(value) && Object.keys(HOST_REQUESTS).includes(value["op"] as string);
}

const envelope = object({
  request: (value, field) =>
    isHostRequest(value) ? hostRequest(value, field) : parseTxRequest(value),
}, { principal: name, isOperator: boolean, traceparent: name });

const memberRequest = tagged("op", {
  prepare: object({ gid }),
  staged: object({ gid }),
  tell: object({ gid, decision }, { service: name, program: name }),
  verify: object({ gid, resource }),
  committed: object({ gid, resource }),
  finish: object({ gid, resource, decision }),
  "jobs-committed": jobsIn,
  "jobs-fingerprint": object({ resource }),
  "jobs-recover": jobsIn,
  "jobs-fence": object({ resource, job, token: name }),
  "jobs-prune": object({ resource, epochs: batch(job), ageMs: integer(JOB_MARKER_MS) }),
});

/** Validates what a member sends to the master. */
export function parseMasterEnvelope(body: Json): MasterEnvelope {
  envelope(body, MASTER_SERVICE);
  return body as unknown as MasterEnvelope;
}

/** Validates what the master sends to a member. */
export function parseMemberRequest(body: Json): MemberRequest {
  memberRequest(body, MEMBER_SERVICE);
  return body as MemberRequest;
}

/** Validates what a worker reports of its store. */
export function parseStoreReport(body: Json): StoreReport {
  storeReport(body, RECOVER_SERVICE);
  return body as unknown as StoreReport;
}

/** The rights that a request takes in a secured cluster. */
export function needsOfTxRequest({ request, isOperator }: MasterEnvelope): readonly Need[] {
  if (isHostRequest(request)) return NO_NEEDS;
  if (request.op === "abort" && isOperator) return OPERATE_NEEDS;
  return needsOfOperation(TX_OPERATIONS[request.op], request);
}

/** The error that makes a member ask the next master. */
export function notMaster(): ClusterError {
  return new ClusterError("NOT_MASTER", "This node is not the master");
}

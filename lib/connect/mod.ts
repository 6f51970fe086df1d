/**
 * The client library: `connect` uses a cluster, and `serve` makes a program a supervised worker. It
 * runs on Deno and Node.js and imports no server code, so it can be bundled. The packages export it
 * as `@muster/muster/client`, and the main entry point re-exports all of it.
 *
 * @module
 */
import { checkOptions, ClusterError, CODES, rethrowWithoutSecrets } from "../base/core/mod.ts";
import {
  clientPorts,
  environmentVariable,
  IS_DENO,
  readFile,
  SystemClock,
} from "../base/io/mod.ts";
import {
  type ClusterClient,
  type ConnectOptions,
  connectTarget,
  connectTo,
  portsWithToken,
  tokenOf,
} from "../messaging/client/mod.ts";
import { type Handlers, runWorker, type WorkerOptions } from "../messaging/client/serving/mod.ts";

// Clients and calls.
export type { ClusterClient, ConnectOptions } from "../messaging/client/mod.ts";
export type {
  Handler,
  Handlers,
  Offer,
  OfferOptions,
  ServingWorker,
  WorkerOptions,
} from "../messaging/client/serving/mod.ts";
export type {
  CacheOptions,
  CallContext,
  CallOptions,
  CallRequest,
  HandleOptions,
  Middleware,
  QueryAnswer,
  QueryOptions,
  ServiceFeatures,
  ServiceHandler,
  StreamOptions,
} from "../base/rpc/mod.ts";
export type { Stream, StreamLimits } from "../base/streams/mod.ts";

// Members and cluster events.
export type { ClusterEvent } from "../messaging/client/mod.ts";
export type {
  EventListener,
  MemberChange,
  MemberRole,
  MembersView,
  MemberView,
  NodeEvent,
  ProgramChange,
  ProgramView,
  TrafficView,
  WorkerState,
  WorkerView,
} from "../base/wire/mod.ts";

// The shared state: keys, watches, leases and locks.
export type {
  AskOptions,
  KeyEvent,
  KeyValue,
  KvClient,
  Lease,
  ListKeysOptions,
  Lock,
  LockOptions,
  ReadKeyOptions,
  WatchBatch,
} from "../cluster/state/access/mod.ts";

// Publish and subscribe.
export type {
  EventAccess,
  PublishOptions,
  SubscribeOptions,
  Subscription,
  TopicEvent,
  TopicHandler,
} from "../messaging/pubsub/client/mod.ts";

// Job queues and schedules.
export type {
  ChildJob,
  Job,
  JobFilter,
  Queue,
  QueueAccess,
  QueueWorker,
  Schedule,
  StepOptions,
  WaitOptions,
  WorkOptions,
} from "../messaging/queues/client/mod.ts";
export type {
  ChildOutcome,
  DeadReason,
  Delivery,
  EnqueuedJob,
  JobAttempt,
  JobEffects,
  JobInfo,
  JobObstacle,
  JobOptions,
  JobPage,
  JobPayload,
  JobReference,
  JobSignal,
  JobState,
  JobTimeline,
  NewJob,
  NewStep,
  QueueInfo,
  QueueOptions,
  RecordContent,
  ScheduleInfo,
  ScheduleOptions,
  StepError,
  StepPage,
  StepRecord,
} from "../messaging/queues/protocol/mod.ts";

// Distributed transactions.
export type {
  DistributedTransaction,
  TransactionAccess,
  TransactOptions,
  TransactResult,
} from "../messaging/transactions/client/mod.ts";
export {
  savepointConnection,
  type SavepointPool,
  savepointPool,
} from "../messaging/transactions/client/mod.ts";
export type {
  EnlistOptions,
  IsolationLevel,
  ParticipantHooks,
  TransactionalOptions,
} from "../base/rpc/mod.ts";
export type { SqlResult, SqlSession } from "../base/core/mod.ts";

// Typed contracts.
export { defineContract, typeOnly } from "../messaging/contracts/mod.ts";
export type {
  Contract,
  InputOf,
  OutputOf,
  Schema,
  Typed,
  TypedContext,
  TypedEvent,
  TypedHandler,
  TypedHandlers,
  TypedJob,
  TypedJobHandler,
  TypedQueue,
  TypedStream,
  TypedSubscribeOptions,
  TypedSubscription,
  TypedTransaction,
} from "../messaging/contracts/mod.ts";

// Errors.
export { ClusterError, CODES };
export type { ErrorCode, ErrorData } from "../base/core/mod.ts";

// Plain values.
export type {
  Address,
  ClusterId,
  Json,
  JsonObject,
  Millis,
  NodeId,
  Sendable,
} from "../base/core/mod.ts";

/**
 * Connects to a cluster as a client, without becoming a member.
 *
 * @example Through whichever of two members is up
 * ```ts ignore
 * await using cluster = await connect({ clusterip: ["10.0.0.7:8001", "10.0.0.8:8001"] });
 * await cluster.kv.put("colour", "blue");
 * console.log(await cluster.call("greet", { name: "Ada" }), await cluster.members());
 * ```
 * @param options or just the addresses, as for `clusterip`.
 * @returns the client; close it with `await cluster.close()` or `await using`.
 * @throws {TypeError} if an option is invalid.
 * @throws {ClusterError} `NO_CLUSTER`, with the failure of each address. For a secured cluster:
 * `SECURED` without a token, `TOKEN_INVALID`, `TOKEN_EXPIRED` or `WRONG_AUTHORITY`.
 */
export async function connect(options: string | ConnectOptions = {}): Promise<ClusterClient> {
  return await connectWith(options).catch(rethrowWithoutSecrets);
}

async function connectWith(options: string | ConnectOptions): Promise<ClusterClient> {
  const { addresses, token, timeoutMs, requestTimeoutMs } = await connectTarget(options, {
    environment: environmentVariable,
    readFile: IS_DENO
      ? readFile
      : async (path) => (await import("../base/io/nodejs/mod.ts")).readFile(path),
  });
  let ports = clientPorts();
  if (token !== undefined) {
    const shown = tokenOf(token, "admin", "client");
    const { factsOf, tlsNetwork } = await import("../base/io/tls/client/mod.ts");
    ports = await portsWithToken({ cryptography: { factsOf }, network: tlsNetwork }, ports, shown);
  }
  return await connectTo(ports, addresses, timeoutMs, requestTimeoutMs);
}

/**
 * Makes this program a worker of `muster serve`. It takes over the standard input and output; what
 * the program prints goes to the node's log. It needs no permissions.
 *
 * @returns resolves when the node stops the worker; the process exits within 500 ms of that.
 * @throws {TypeError} when a handler is not a function, or `serve` was called before.
 */
export async function serve(handlers: Handlers, options?: WorkerOptions): Promise<void> {
  checkOptions("serve", options, { transactional: true, onStart: true }, [[
    /^(concurrency|schemas?)$/,
    "set it in services.json",
  ]]);
  const { WorkerStreams } = await import("../base/io/nodejs/mod.ts");
  await runWorker(new SystemClock(), new WorkerStreams(), handlers, options);
}

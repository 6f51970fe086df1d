/**
 * The shared state as programs use it, members and clients alike: it knows nothing of who keeps the
 * state, or how, so that a client loads little.
 *
 *     KvClient, HeldLeases, locks ──► StateEngine
 *                                        ├─ EmbeddedEngine ──► StateRoute: a member's, or a client's
 *                                        └─ EtcdEngine, in `../etcd` ──► an etcd
 *
 * | owns                                           | file                                       |
 * |------------------------------------------------|--------------------------------------------|
 * | requests and answers, whoever keeps the state  | `engine.ts`                                |
 * | keys, as programs use them                     | `kv_client.ts`                             |
 * | requests, repeated until a leader has answered | `embedded_engine.ts`, `caller_deadline.ts` |
 * | ids of commands, so that each is done once     | `numbered_commands.ts`                     |
 * | commands that share a request                  | `command_batches.ts`                       |
 * | congestion control towards the master          | `request_window.ts`                        |
 * | what a caller hears when an answer was lost    | `doubt.ts`                                 |
 * | leases and locks that this process holds       | `lease.ts`, `lock.ts`, `held_leases.ts`    |
 * | outcomes as results and errors                 | `outcomes.ts`                              |
 * | bounds                                         | `limits.ts`                                |
 *
 * @module
 */
export {
  type Attempt,
  EmbeddedEngine,
  REPEATABLE_COMMANDS,
  type StateRoute,
} from "./embedded_engine.ts";
export { CallerDeadline } from "./caller_deadline.ts";
export * from "./doubt.ts";
export * from "./engine.ts";
export * from "./held_leases.ts";
export * from "./kv_client.ts";
export * from "./lease.ts";
export * from "./lock.ts";
export { NumberedCommands, type SessionOwner } from "./numbered_commands.ts";
export * from "./outcomes.ts";
export type {
  Advance,
  Command,
  CommandBody,
  CommandResult,
  CommandResults,
  Compact,
  Compare,
  CompareAndSet,
  CompareAndSetResult,
  CompareTarget,
  Delete,
  DeleteEvent,
  DeleteResult,
  DoneResult,
  Expire,
  Expired,
  Get,
  GetResult,
  KeepAlive,
  KeepAliveResult,
  KeyEvent,
  KeyValue,
  LeaseGrant,
  LeaseResult,
  LeaseRevoke,
  List,
  ListResult,
  LockAcquire,
  LockRelease,
  LockResult,
  Operation,
  OperationResult,
  Outcome,
  OutcomeOf,
  Put,
  PutEvent,
  PutResult,
  ReadOutcome,
  RequestId,
  Selector,
  SessionClose,
  SessionOpen,
  SessionResult,
  Transaction,
  TransactionResult,
} from "../store/mod.ts";
export { PROBE_SERVICE, RequestWindow } from "./request_window.ts";

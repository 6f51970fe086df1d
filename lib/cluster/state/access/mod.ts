/**
 * The client side of the shared state, for members and clients alike. It does not depend on how the
 * state is stored, so a client loads little code.
 *
 *     KvClient, HeldLeases, locks ──► StateEngine
 *                                        ├─ EmbeddedEngine ──► StateRoute (member or client)
 *                                        └─ EtcdEngine, in `messaging/etcd` ──► etcd
 *
 * | owns                                       | file                                       |
 * |--------------------------------------------|--------------------------------------------|
 * | requests, replies and the engine interface | `engine.ts`                                |
 * | the key-value API                          | `kv_client.ts`                             |
 * | copying values to and from a program       | `value_passing.ts`                         |
 * | retries until a leader replies             | `embedded_engine.ts`, `caller_deadline.ts` |
 * | sequence numbers for exactly-once commands | `numbered_commands.ts`                     |
 * | command batching                           | `command_batches.ts`                       |
 * | congestion control towards the master      | `request_window.ts`                        |
 * | unknown outcomes after a lost reply        | `doubt.ts`                                 |
 * | leases and locks that this process holds   | `lease.ts`, `lock.ts`, `held_leases.ts`    |
 * | outcomes as results and errors             | `outcomes.ts`                              |
 * | limits                                     | `limits.ts`                                |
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
export { COMMANDS_TOGETHER } from "./limits.ts";
export { encodedCopy, MEMBER_VALUES, REMOTE_VALUES, type ValuePassing } from "./value_passing.ts";

/**
 * A node: its parts, composed, and what a program holds of it.
 *
 *     Node ─ what a program calls
 *       ├─► compose ─ each part takes the parts below it ──► transport, rpc, membership, consensus, state, services,
 *       │                                                   admin, bootstrap, tutorial, and those that are added
 *       └─► Lifecycle ─ joining ─► member ─► leaving ─► stopped: parts start, join, drain and stop in their order
 *
 * | owns                                                | file                            |
 * |-----------------------------------------------------|---------------------------------|
 * | what a program calls, and the node behind it        | `node.ts`, `running_node.ts`    |
 * | the list of parts, one screen                       | `compose.ts`                    |
 * | the order of their lives, and what they are given   | `lifecycle.ts`                  |
 * | how a node is started, and one of a secured cluster | `options.ts`, `secured_node.ts` |
 * | a backup in a new store                             | `restore.ts`                    |
 *
 * It imports no `io`: given other ports, the very same node runs in the simulator.
 *
 * @module
 */
export type * from "./node.ts";
export * from "./options.ts";
export * from "./restore.ts";
export { type FurtherParts, RunningNode, startNode } from "./running_node.ts";
export {
  type FirstTokens,
  isSecuredNode,
  type SecuredStart,
  startSecuredNode,
} from "./secured_node.ts";
export {
  compose,
  type Composition,
  type FurtherPart,
  type NodeParts,
  type OwnParts,
} from "./compose.ts";
export { Lifecycle, type LivingParts } from "./lifecycle.ts";

// What its users name, and may not import from where it is at home.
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
} from "../rpc/mod.ts";
export type { Stream, StreamLimits } from "../streams/mod.ts";
export type { BackedUpState, RestoredNode } from "../bootstrap/mod.ts";
export type { MemberState, ProfileName } from "../membership/swim/mod.ts";
export type { FoundedSecurity, SecuredPorts } from "../security/mod.ts";
export type { ProgramOptions, ServedProgram, WorkerProtocol } from "../workers/mod.ts";
export type { ProgramView, WorkerState, WorkerView } from "../wire/mod.ts";
export { identityIn } from "../bootstrap/mod.ts";
export type { ParticipantHooks, TransactionalOptions } from "../rpc/mod.ts";

/**
 * The parts of a node whose state is on an etcd that people run already; loaded only for one that
 * was started so. What is asked of etcd, and how, is in `engine/`; etcd's gRPC API is in
 * `protocol/`, and the sockets that carry it are in `lib/io/etcd`.
 *
 *     Engine ─┬─► EtcdLeadership ──► LeaderKey   a key with a lease says who leads
 *             └─► EtcdState ───────► EtcdEngine       every member asks etcd itself
 *
 * | owns                                       | file                                        |
 * |--------------------------------------------|---------------------------------------------|
 * | whether etcd can be used, and what is made | `engine_on_etcd.ts`                         |
 * | who leads                                  | `etcd_leadership.ts`                        |
 * | the shared state                           | `etcd_state.ts`, `etcd_lock_report.ts`      |
 * | what a person reads and writes             | `etcd_access.ts`, `state_address.ts`, `endpoint_notes.ts` |
 * | how soon another leads                     | `timing.ts`                                 |
 *
 * @module
 */
export { engineOnEtcd } from "./engine_on_etcd.ts";
export {
  type ConnectEtcd,
  type EtcdAccess,
  readEtcdAccess,
  type StateChoice,
} from "./etcd_access.ts";

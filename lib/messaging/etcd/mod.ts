/**
 * The etcd backend, loaded only by nodes that use it. `engine/` maps the state onto etcd,
 * `lib/base/etcd_protocol` defines etcd's gRPC API, and `lib/base/io/etcd` has the sockets.
 *
 *     Engine ─┬─► EtcdLeadership ──► LeaderKey   a leased key names the master
 *             └─► EtcdState ───────► EtcdEngine  every member queries etcd directly
 *
 * | owns                         | file                                                      |
 * |------------------------------|-----------------------------------------------------------|
 * | start-up checks and wiring   | `engine_on_etcd.ts`                                       |
 * | leadership                   | `etcd_leadership.ts`                                      |
 * | the shared state             | `etcd_state.ts`, `etcd_lock_report.ts`                    |
 * | options, and notes in status | `etcd_access.ts`, `state_address.ts`, `endpoint_notes.ts` |
 * | the master's lease TTL       | `timing.ts`                                               |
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

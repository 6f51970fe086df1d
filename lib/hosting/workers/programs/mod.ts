/**
 * Runs a node's programs by performing the effects of `supervision` and `switching`. Loaded lazily.
 *
 * | owns                                | file                                         |
 * |-------------------------------------|----------------------------------------------|
 * | a node's programs; preflight checks | `programs.ts`, `check_program.ts`            |
 * | their versions; replacing those     | `program_versions.ts`, `program_switches.ts` |
 * | operators' orders to one program    | `program_handle.ts`                          |
 * | keeping and sharing those           | `standing_orders.ts`                         |
 * | names and conflicts between owners  | `plan_owners.ts`                             |
 * | what is reported about them         | `program_status.ts`                          |
 * | one program and its status          | `running_program.ts`, `program_view.ts`      |
 * | a program's processes               | `program_workers.ts`                         |
 * | a program's incoming calls          | `program_calls.ts`                           |
 * | one process; the protocol interface | `worker.ts`, `codec.ts`                      |
 * | the protocols                       | `message_codec.ts`, `plain_codec.ts`         |
 * | matching a garbled line to its call | `envelope.ts`                                |
 * | which worker serves which service   | `worker_services.ts`                         |
 * | offering its services on the node   | `program_offers.ts`, `shared_services.ts`    |
 * | calls that a worker makes           | `worker_calls.ts`                            |
 * | `allow` and `envFile`               | `worker_identity.ts`, `env_files.ts`         |
 * | the same for a one-off process      | `one_off.ts`                                 |
 * | secrets of deployed programs        | `program_secrets.ts`                         |
 * | web traffic in `ps` and the metrics | `web_statistics.ts`, `failure_streak.ts`     |
 * | worker logs                         | `worker_logs.ts`                             |
 * | a web program's ports and route     | `web_workers.ts`, `web_host.ts`              |
 * | the ports of a program with `tcp`   | `tcp_workers.ts`                             |
 * | those of one with `ports`           | `relayed_workers.ts`                         |
 * | the role of one with `tcp.primary`  | `copy_workers.ts`, `copy_probe.ts`           |
 * | routes to programs on other members | `sites.ts`                                   |
 * | warning of ports that it omits      | `unlisted_ports.ts`                          |
 * | the choice of a worker's port       | `worker_ports.ts`                            |
 * | checks of its health and exposure   | `loopback.ts`                                |
 * | health checks over HTTP/2           | `http2_check.ts`                             |
 * | the network of a worker in an image | `own_network.ts`                             |
 * | a daemon's `check`                  | `check_command.ts`                           |
 * | the schedule of a `healthcheck`     | `healthcheck.ts`                             |
 * | singleton groups                    | `program_group.ts`                           |
 * | memory checks                       | `memory_watch.ts`                            |
 * | operator requests                   | `serving_requests.ts`                        |
 * | reloading the configuration         | `config_request.ts`, `program_changes.ts`    |
 * | performing a switch; its errors     | `switch_driver.ts`                           |
 *
 * @module
 */
export { processesOf } from "../processes.ts";
export { checkProgram } from "./check_program.ts";
export {
  applyConfig,
  type ChangingPrograms,
  type ReadPlans,
  reloadConfig,
} from "./config_request.ts";
export { oneOffEnvironment } from "./one_off.ts";
export type { ProgramChanges } from "./program_changes.ts";
export { Programs } from "./programs.ts";
export type { OperatedProgram, OperatedPrograms, ProgramOrder } from "./serving_requests.ts";
export { type OrderPeers, StandingOrders } from "./standing_orders.ts";
export type { AcquireLock } from "./program_group.ts";
export type { WebPorts } from "./web_host.ts";
export type { CallForWorker } from "./worker_calls.ts";
export type { IdentityHost } from "./worker_identity.ts";
export type { TicketListener } from "./codec.ts";
export type { RunningProgram } from "./running_program.ts";
export type { Worker } from "./worker.ts";

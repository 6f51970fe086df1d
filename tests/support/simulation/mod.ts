/**
 * Simulated hosts for tests of whole nodes, built on `lib/base/simulation`, which this re-exports.
 *
 *     HostProcess in a HostWorld        what a node sees: the ports of `core`
 *        ├── SimNetwork ── SimLink ── Stream
 *        ├── SimDisk ── DiskContents
 *        └── ScriptedProcesses          scripts in place of child processes
 *
 * Pure, like `lib/base/simulation`: a seed gives the same run on any machine.
 *
 * @module
 */
export * from "../../../lib/base/simulation/mod.ts";
export type { DiskContents, DiskRecord } from "./disk_contents.ts";
export { type Backlog, type HostClock, hostOf, HostProcess, HostWorld } from "./host_world.ts";
export {
  type Script,
  ScriptedProcesses,
  type Scripts,
  type ScriptWorld,
} from "./scripted_processes.ts";
export { type DiskCopy, type Loss, SimDisk, SYNC_MS } from "./sim_disk.ts";
export { portsOf, SimNetwork } from "./sim_network.ts";

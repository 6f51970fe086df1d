/**
 * The simulated world: time, hosts with their own clocks and disks, and the network between them.
 * Rehearsals use it, as do tests of whole nodes and of single protocol machines.
 *
 *     SimWorld: time, randomness, Conditions, Cuts
 *        │ wakes          ▲ transit, signal
 *        ▼                │
 *     Alarm ──► SimProcess: running, paused, killed or silent; DriftingClock
 *                  │    └── MessageNetwork ── Stream         messages between protocol machines
 *                  ▼
 *               HostProcess in a HostWorld                   what a node sees: the ports of `core`
 *                  ├── SimNetwork ── SimLink ── Stream
 *                  ├── SimDisk ── DiskContents
 *                  └── ScriptedProcesses                     scripts in place of child processes
 *
 * Pure: a seed gives the same run on any machine. Nothing here is asynchronous: a test that uses
 * promises lets them run between steps of the world.
 *
 * | fault              | over links                                             | as datagrams |
 * |--------------------|--------------------------------------------------------|--------------|
 * | loss, a cut        | delays it and later messages by 200 ms, doubling       | lost         |
 * | order, duplication | in order, once                                         | both occur   |
 * | killed             | connections are reset, new ones refused                | no response  |
 * | power loss         | no response                                            | no response  |
 * | paused             | messages wait until the process resumes                | the same     |
 *
 * Not modelled: receive windows, bandwidth, and in `MessageNetwork` the TCP handshake (a first
 * message takes one latency, not three).
 *
 * @module
 */
export * from "./conditions.ts";
export { Cuts, EventQueue, SimWorld } from "./sim_world.ts";
export {
  type Backlog,
  DriftingClock,
  type HostClock,
  hostOf,
  HostProcess,
  HostWorld,
} from "./host_world.ts";
export type { DiskContents, DiskRecord } from "./disk_contents.ts";
export { MessageNetwork } from "./message_network.ts";
export {
  type Script,
  ScriptedProcesses,
  type Scripts,
  type ScriptWorld,
} from "./scripted_processes.ts";
export { Alarm, type Scheduler, type SimEvent, type Sleeper } from "./scheduler.ts";
export { type DiskCopy, type Loss, SimDisk, SYNC_MS } from "./sim_disk.ts";
export { portsOf, SimNetwork } from "./sim_network.ts";
export { type ProcessState, SimProcess } from "./sim_process.ts";
export { Stream } from "./stream.ts";

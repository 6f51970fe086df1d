/**
 * The simulated world: time, processes with their own clocks, and the network between them.
 * Rehearsals use it. Tests of whole nodes add hosts, sockets and disks: `tests/support/simulation`.
 *
 *     SimWorld: time, randomness, Conditions, Cuts
 *        │ wakes          ▲ transit, signal
 *        ▼                │
 *     Alarm ──► SimProcess: running, paused, killed or silent; DriftingClock
 *                  └── MessageNetwork ── Stream              messages between protocol machines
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
export { DriftingClock } from "./drifting_clock.ts";
export { MessageNetwork } from "./message_network.ts";
export { Alarm, type Scheduler, type SimEvent, type Sleeper } from "./scheduler.ts";
export { type ProcessState, SimProcess } from "./sim_process.ts";
export { Cuts, EventQueue, SimWorld } from "./sim_world.ts";
export { Stream } from "./stream.ts";

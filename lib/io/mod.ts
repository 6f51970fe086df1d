/**
 * The world: TCP, the disk, the machine's clocks and entropy, as the ports that `core` names.
 *
 * Nothing else in the program touches them, and only the composition root (`lib/mod.ts` and the
 * command line) imports this folder: a node that is given other ports runs in a simulator.
 *
 * What only some nodes need is loaded when they do: `disk/` (data folders and files), `tls/`
 * (secured links), `http/`, `nodejs/`, `etcd/`, and `processes/` (other programs).
 *
 * @module
 */
import type { Clock, Ports, ProcessUsage } from "../core/mod.ts";
import { SystemClock, SystemIds, SystemRandom } from "./clock_and_entropy.ts";
import { TcpNetwork } from "./tcp_network.ts";

export type * from "./securing.ts";
export * from "./clock_and_entropy.ts";
export * from "./runtime.ts";
export type { AcceptLoop } from "./accept_loop.ts";
export type { Sockets } from "./sockets.ts";
export * from "./tcp_limits.ts";
export * from "./tcp_link.ts";
export * from "./tcp_network.ts";

/** This machine's own ports. */
export function systemPorts(clock: Clock = new SystemClock()): Ports {
  return {
    clock,
    random: new SystemRandom(),
    ids: new SystemIds(),
    network: new TcpNetwork({}, { clock }),
    loadProcesses: (loaded) =>
      void import("./processes/mod.ts").then((processes) =>
        loaded(new processes.SystemProcesses())
      ),
    askOwnUsage: (told) => void ownUsage().then(told, () => told()),
  };
}

/**
 * What this process takes of its machine. Node's `process` is part of the runtime, and takes 2 MB:
 * only a node that is asked has them.
 */
async function ownUsage(): Promise<ProcessUsage> {
  const { default: process } = await import("node:process");
  const { user, system } = process.cpuUsage();
  return { residentBytes: Deno.memoryUsage().rss, cpuMs: (user + system) / 1_000 };
}

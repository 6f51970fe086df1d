/**
 * The real implementations of the ports in `core`: TCP, disk, clock and entropy.
 *
 * Only the composition root (`lib/mod.ts` and the command line) imports this directory, so a node
 * can run in the simulator with other ports. The subdirectories load lazily: `databases/`, `disk/`,
 * `etcd/`, `http/`, `nodejs/`, `peer_users/`, `processes/`, `tls/` and `usage/`.
 *
 * @module
 */
import { type Clock, messageOf, type Ports, type ProcessUsage } from "../core/mod.ts";
import type { PeerUsers } from "./peer_users/mod.ts";
import type { TreeMeter } from "./usage/mod.ts";
import { SystemClock, SystemIds, SystemRandom } from "./clock_and_entropy.ts";
import { TcpNetwork } from "./tcp_network.ts";

export type * from "./securing.ts";
export * from "./clock_and_entropy.ts";
export { readFile } from "./read_file.ts";
export * from "./runtime.ts";
export type { AcceptLoop } from "./accept_loop.ts";
export type { Sockets } from "./sockets.ts";
export * from "./tcp_limits.ts";
export * from "./tcp_link.ts";
export * from "./tcp_network.ts";

/** The ports that a client needs: no disk and no processes. */
export function clientPorts(clock: Clock = new SystemClock()): Ports {
  return {
    clock,
    random: new SystemRandom(),
    ids: new SystemIds(),
    network: new TcpNetwork({}, { clock }),
  };
}

/** This machine's own ports. */
export function systemPorts(clock?: Clock): Ports {
  let meter: TreeMeter | undefined;
  let users: Promise<PeerUsers> | undefined;
  return {
    ...clientPorts(clock),
    findPeerUser: (ends, told) =>
      void (users ??= import("./peer_users/mod.ts").then(({ systemUsers }) => systemUsers())).then(
        (loaded) => loaded.find(ends, told),
        (error) => told({ failure: messageOf(error) }),
      ),
    loadProcesses: (loaded) =>
      void import("./processes/mod.ts").then((processes) =>
        loaded(new processes.SystemProcesses())
      ),
    loadFileSystem: (loaded) =>
      void import("./disk/mod.ts").then(({ SYSTEM_FILES }) => loaded(SYSTEM_FILES)),
    askOwnUsage: (told) => void ownUsage().then(told, () => told()),
    measureUsage: (leaders, told) =>
      void import("./usage/mod.ts").then((usage) =>
        usage.machineUsage(leaders, meter ??= new usage.TreeMeter())
      )
        .then(told, () => told({ trees: new Map() })),
  };
}

/** This process's resource usage. `node:process` takes 2 MB, so it loads on first use. */
async function ownUsage(): Promise<ProcessUsage> {
  const { default: process } = await import("node:process");
  const { user, system } = process.cpuUsage();
  return { residentBytes: Deno.memoryUsage().rss, cpuMs: (user + system) / 1_000 };
}

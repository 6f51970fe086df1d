import { ClusterError, type Ports, type Processes } from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";

/** Loads the process interface. Throws `NOT_PERMITTED` if this runtime has none. */
export function processesOf(ports: Ports): Promise<Processes> {
  return new Promise((resolve, reject) => {
    if (ports.loadProcesses !== undefined) return ports.loadProcesses(resolve);
    reject(new ClusterError("NOT_PERMITTED", "Programs cannot be started here"));
  });
}

/**
 * Loads the process interface, and waits until the previous run's leftover processes have ended.
 */
export async function recoveredProcesses({ ports, events }: NodeContext): Promise<Processes> {
  const processes = await processesOf(ports);
  const directory = ports.store?.directory;
  if (directory === undefined || processes.recover === undefined) return processes;
  const warn = (message: string) => events.emit({ event: "warning", code: "WORKER_LOST", message });
  await new Promise<void>((resolve) => processes.recover?.(directory, warn, resolve));
  return processes;
}

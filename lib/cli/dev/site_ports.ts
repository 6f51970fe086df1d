import type { HttpOptions, ProgramPlan } from "../../hosting/workers/mod.ts";
import { DEV_PORT_OFFSET } from "./limits.ts";

/**
 * The local ports of the programs whose certificates only a cluster has. They are served over plain
 * HTTP under any name, so each site needs a port of its own.
 */
export function sitePorts(plans: readonly ProgramPlan[]): Map<string, number> {
  const taken = new Set(plans.flatMap(({ http }) => http && !needsCluster(http) ? http.port : []));
  const bySite = new Map<string, number>();
  const byProgram = new Map<string, number>();
  for (const { name, http } of plans) {
    if (http === undefined || !needsCluster(http)) continue;
    let free = http.port < 1_024 ? http.port + DEV_PORT_OFFSET : http.port;
    while (taken.has(free)) free++;
    const sites = (http.hosts ?? [""]).map((host) => `${host.toLowerCase()}:${http.port}`);
    const [port = free] = sites.flatMap((site) => bySite.get(site) ?? []);
    for (const site of sites) bySite.set(site, port);
    taken.add(port);
    byProgram.set(name, port);
  }
  return byProgram;
}

function needsCluster({ tls }: HttpOptions): boolean {
  return tls === "auto" || (tls !== undefined && "certSecret" in tls);
}

/**
 * What the standby of a volume with very many files costs in memory, in CPU time when idle, and in
 * time to fill. `standby.ts` runs it.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { childrenOf, useOf } from "../../tests/support/process_use.ts";
import type { IsolatedHost } from "../../tests/prove/support/isolated_host.ts";
import { NetworkLab } from "../../tests/prove/support/network_lab.ts";
import { measureClusterCpu, StandbySite } from "./standby_site.ts";
import { layOut, whole } from "./table.ts";

const FILL_LIMIT_MS = 3_600_000;
const SAMPLE_MS = 200;
/** The time after the first round in which the nodes may still compare and clean up. */
const SETTLE_MS = 20_000;

/** Resident megabytes. The helpers are all of a node's descendants, except the application. */
type Memory = Record<"node" | "helpers", number>;

/** The results. Memory is by host, and CPU time is of all hosts, as a percentage of one core. */
export interface ScaleReport {
  readonly fillSeconds: number;
  readonly baselinePercent: number;
  readonly idlePercent: number;
  readonly hosts: readonly ({ role: string } & Record<"before" | "peak" | "idle", Memory>)[];
}

/** The files are empty, since their number is what is measured. */
export async function measureScale(files = 1_000_000, idleSeconds = 60): Promise<ScaleReport> {
  const lab = await NetworkLab.enter();
  await using site = new StandbySite(lab, { files, fileBytes: 0, rows: 1 });
  try {
    await site.start();
    const baselinePercent = await measureClusterCpu(1_000 * idleSeconds);
    const watched = site.hosts.map((host) => {
      const pid = nodeOn(host);
      return { host, pid, before: memoryOf(pid), peak: memoryOf(pid) };
    });
    const sampler = setInterval(() => {
      for (const { pid, peak } of watched) {
        const { node, helpers } = memoryOf(pid);
        peak.node = Math.max(peak.node, node);
        peak.helpers = Math.max(peak.helpers, helpers);
      }
    }, SAMPLE_MS);
    using _ = { [Symbol.dispose]: () => clearInterval(sampler) };
    const startedAt = performance.now();
    await site.deploy({ standby: true });
    const { holder, third } = await site.awaitRound(0, FILL_LIMIT_MS);
    const fillSeconds = (performance.now() - startedAt) / 1_000;
    await delay(Math.min(SETTLE_MS, 1_000 * idleSeconds));
    const idlePercent = await measureClusterCpu(1_000 * idleSeconds);
    const hosts = watched.map(({ host, pid, before, peak }) => {
      const role = host === holder ? "holder" : host === third ? "third" : "standby";
      return { role, before, peak, idle: memoryOf(pid) };
    });
    return { fillSeconds, baselinePercent, idlePercent, hosts };
  } catch (error) {
    console.error(site.nodes.lines.join("\n"));
    throw error;
  }
}

/** The results as text. */
export function scaleTable(report: ScaleReport): string {
  const { fillSeconds, baselinePercent, idlePercent, hosts } = report;
  const rows = hosts.flatMap(({ role, before, peak, idle }) =>
    (["node", "helpers"] as const).map((kind) => [
      `${role}: ${kind}`,
      ...[before, peak, idle].map((memory) => whole(memory[kind])),
      kind === "node" ? "300" : "",
    ])
  );
  return [
    layOut([["resident MB", "no standby", "peak", "idle", "target"], ...rows]),
    `The standby was ready ${whole(fillSeconds)} s after its deploy began.`,
    `Idle, the hosts use ${idlePercent.toFixed(1)} % of a core, and without the standby ` +
    `${baselinePercent.toFixed(1)} %. The target is under 1 % more.`,
  ].join("\n");
}

function nodeOn(host: IsolatedHost): number {
  const [pid] = host.processes(`^deno run .* --name ${host.name} `);
  if (pid === undefined) throw new Error(`${host.name} runs no node`);
  return pid;
}

function memoryOf(node: number): Memory {
  return { node: useOf(node).memory / 1e6, helpers: helperBytes(childrenOf(node)) / 1e6 };
}

function helperBytes(pids: readonly number[]): number {
  let bytes = 0;
  for (const pid of pids) {
    try {
      if (Deno.readTextFileSync(`/proc/${pid}/cmdline`).includes("server.mjs")) continue;
      // A process that has exited, but has not been reaped, has no size.
      bytes += (useOf(pid).memory || 0) + helperBytes(childrenOf(pid));
    } catch {
      // It has just exited.
    }
  }
  return bytes;
}

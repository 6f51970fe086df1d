/**
 * A secured cluster on three hosts in network namespaces: the cost of `traffic.ts` between them,
 * and the `recovery.ts` from losing one. Linux only.
 *
 * @module
 */
import { outputOf } from "../../../tests/support/output_of.ts";
import { HostNodes } from "../../../tests/prove/support/host_nodes.ts";
import { IsolatedHost } from "../../../tests/prove/support/isolated_host.ts";
import { MEMBER_HOSTS, NetworkLab } from "../../../tests/prove/support/network_lab.ts";
import type { BenchFlags } from "../flags.ts";
import { programPath } from "../peers.ts";
import { layOut, whole } from "../table.ts";
import { measureRecovery } from "./recovery.ts";
import { type Comparison, measureTraffic } from "./traffic.ts";

const PROGRAMS = ["wrk", "node", "curl", "openssl", "caddy", "haproxy", "pgbench"];

/** Medians. */
export interface HostsReport {
  readonly traffic: readonly Comparison[];
  /** By what was awaited. */
  readonly recoveryMs: Readonly<Record<string, number>>;
}

/** Runs this module in a network lab. Returns null without root or a program that it needs. */
export async function measureHosts({ seconds, rounds }: BenchFlags): Promise<HostsReport | null> {
  if (Deno.uid() !== 0 || !PROGRAMS.every(programPath)) return null;
  const command = [Deno.execPath(), "run", "-A", import.meta.url, `${seconds}`, `${rounds}`];
  return JSON.parse(await outputOf(command, Deno.cwd()));
}

/** The results as text. */
export function hostsTable(report: HostsReport | null): string {
  if (report === null) return `The benchmark of hosts needs root, and ${PROGRAMS.join(", ")}`;
  const traffic = report.traffic.map(({ load, muster, peer }) => [
    load,
    whole(muster),
    whole(peer),
    (muster / peer).toFixed(2),
  ]);
  const recovery = Object.entries(report.recoveryMs)
    .map(([what, ms]) => [what, (ms / 1_000).toFixed(1)]);
  return [
    layOut([["per second", "muster", "peer", "ratio"], ...traffic]),
    layOut([["", "seconds"], ...recovery]),
  ].join("\n\n");
}

async function measure(seconds: number, rounds: number): Promise<HostsReport> {
  const lab = await NetworkLab.enter();
  await using stack = new AsyncDisposableStack();
  const directory = await Deno.makeTempDir({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  const host = (name: string, at: 0 | 1 | 2) =>
    new IsolatedHost(lab, directory, name, MEMBER_HOSTS[at]);
  const hosts = [host("ada", 0), host("grace", 1), host("alan", 2)] as const;
  const laptop = host("laptop", 0);
  const nodes = stack.use(new HostNodes());
  await nodes.found(
    laptop,
    hosts,
    (command, { name }) => IsolatedHost.unprivileged(`${command} --tag host=${name}`),
  );
  const server = Deno.readTextFileSync(new URL("../web_server.mjs", import.meta.url));
  laptop.write("app", { "web_server.mjs": server });
  return {
    traffic: await measureTraffic(laptop, hosts[1], Math.ceil(seconds), rounds),
    recoveryMs: await measureRecovery(lab, nodes, laptop, hosts, rounds),
  };
}

if (import.meta.main) {
  console.log(JSON.stringify(await measure(Number(Deno.args[0]), Number(Deno.args[1]))));
}

/**
 * A 10 kB file of a deployed static site, beside Caddy's `file_server`. The client is wrk, in a
 * network namespace. Linux only.
 *
 * @module
 */
import { freePorts } from "../../tests/support/free_ports.ts";
import { inFolder } from "../../tests/support/in_folder.ts";
import { Namespace } from "../../tests/support/namespace.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { ProcessCluster } from "../../tests/support/process_cluster.ts";
import { ask } from "../../tests/support/web/http_peers.ts";
import { installedCommand, installedMain } from "../package/installed.ts";
import { until } from "../../tests/prove/support/host_nodes.ts";
import type { BenchFlags } from "./flags.ts";
import { inTurns, programPath } from "./peers.ts";
import { type ProxyFigures, proxyPid, sample, WRK_SCRIPT } from "./proxy.ts";
import { layOut, whole } from "./table.ts";

const PAGE = "0123456789".repeat(1_000);

/** The medians of both servers. */
export type StaticReport = Record<"muster" | "caddy", ProxyFigures>;

/** Runs this module in a namespace. Returns null without root or a program that it needs. */
export async function measureStatic({ seconds, rounds }: BenchFlags): Promise<StaticReport | null> {
  if (!["wrk", "caddy"].every(programPath)) return null;
  using namespace = Namespace.make([]);
  if (namespace === undefined) return null;
  const args = [await installedMain(), `${seconds}`, `${rounds}`];
  const command = [Deno.execPath(), "run", "-A", import.meta.url, ...args];
  return JSON.parse(await outputOf(namespace.command(command), Deno.cwd()));
}

/** The results as text. */
export function staticTable(report: StaticReport | null): string {
  if (report === null) return "The static benchmark needs root, and: apt-get install wrk caddy";
  return layOut([
    ["10 kB file", "requests/s at 64", "muster/this", "p99 us", "CPU us/request", "p50 us at 1"],
    ...Object.entries(report).map(([name, { rate, p99Us, cpuUs, p50Us }]) => [
      name,
      whole(rate),
      (report.muster.rate / rate).toFixed(2),
      ...[p99Us, cpuUs, p50Us].map(whole),
    ]),
  ]);
}

async function measure(
  folder: string,
  main: string,
  seconds: number,
  rounds: number,
): Promise<Record<string, ProxyFigures>> {
  const [port = 0, caddyPort = 0] = freePorts(2);
  const file = { name: "site", programs: { web: { static: "dist", http: { port } } } };
  Deno.mkdirSync(`${folder}/site/dist`, { recursive: true });
  Deno.writeTextFileSync(`${folder}/site/dist/page.html`, PAGE);
  Deno.writeTextFileSync(`${folder}/site/services.json`, JSON.stringify(file));
  Deno.writeTextFileSync(`${folder}/wrk.lua`, WRK_SCRIPT);
  await using cluster = new ProcessCluster(main);
  const node = await cluster.start("ada", undefined, "--deploys", "--data", `${folder}/data`);
  await outputOf([...installedCommand(main), "deploy", "site", "-e", node.address], folder);
  await using caddy = new Deno.Command("caddy", {
    args: ["file-server", "--root", `${folder}/site/dist`, "--listen", `127.0.0.1:${caddyPort}`],
    env: { XDG_CONFIG_HOME: folder, XDG_DATA_HOME: folder },
    stdout: "null",
    stderr: "null",
  }).spawn();
  const targets = [{ name: "muster", port, pid: proxyPid(node.pid) }, {
    name: "caddy",
    port: caddyPort,
    pid: caddy.pid,
  }];
  for (const { name, port } of targets) {
    await until(`${name} serves`, async () => await ask(port, "GET /page.html") === `200 ${PAGE}`);
  }
  return await inTurns(targets, rounds, (each) => sample(each, folder, seconds, "/page.html"));
}

if (import.meta.main) {
  const [main = "", seconds, rounds] = Deno.args;
  await inFolder(async (folder) => {
    console.log(JSON.stringify(await measure(folder, main, Number(seconds), Number(rounds))));
  });
}

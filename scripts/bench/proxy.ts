/**
 * The HTTP proxy of a real node beside Caddy and nginx. All three forward to the same Node.js
 * worker, and wrk is the client. Linux only.
 *
 * @module
 */
import { fileURLToPath } from "node:url";
import { join } from "../../lib/mod.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { processorMsSince, processorTimes } from "../prove/process_use.ts";
import type { BenchFlags } from "./flags.ts";
import { medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const CONNECTIONS = 64;
/** Milliseconds for a peer to start serving. */
const START_MS = 20_000;
/** wrk prints these figures in place of its rounded ones. */
const WRK_SCRIPT = `function done(summary, latency)
  local e = summary.errors
  print(string.format("figures %d %d %d %d %d", summary.requests, summary.duration,
    latency:percentile(50), latency:percentile(99), e.connect + e.read + e.write + e.status + e.timeout))
end`;

/** The medians of one way to reach the worker. */
export interface ProxyFigures {
  /** Requests per second at 64 connections. */
  readonly rate: number;
  /** Latency at 64 connections. */
  readonly p99Us: number;
  /** The proxy's CPU time per request at 64 connections. */
  readonly cpuUs: number;
  /** Latency at one connection. */
  readonly p50Us: number;
}

/** Figures by name: `direct`, `muster`, and the peers that are installed. */
export type ProxyReport = Record<string, ProxyFigures>;

interface Target {
  readonly name: string;
  readonly port: number;
  readonly pid?: number;
}

/** Measures each target in turns, after one round to warm up. Needs wrk and Node.js. */
export async function measureProxy({ seconds, rounds }: BenchFlags): Promise<ProxyReport | null> {
  if (programPath("wrk") === undefined || programPath("node") === undefined) return null;
  await using cleanup = new AsyncDisposableStack();
  const folder = cleanup.adopt(
    await Deno.makeTempDir({ prefix: "muster-bench-" }),
    (path) => Deno.remove(path, { recursive: true }),
  );
  await Deno.writeTextFile(`${folder}/wrk.lua`, WRK_SCRIPT);
  const [port = 0, ...peerPorts] = freePorts(3);
  const node = cleanup.use(await join({ port: 0, clusterip: [], makeMasterOnError: true }));
  const command = ["node", fileURLToPath(import.meta.resolve("./web_server.mjs"))];
  await node.serve("web", { command, http: { port, bind: "127.0.0.1" } });
  const upstream = await workerPortVia(port);
  const targets: Target[] = [{ name: "direct", port: upstream }];
  targets.push({ name: "muster", port, pid: proxyPid() });
  for (const [index, configure] of [caddy, nginx].entries()) {
    const [name, port] = [configure.name, peerPorts[index] as number];
    const program = programPath(name);
    if (program === undefined) continue;
    const child = new Deno.Command(program, {
      args: configure(folder, port, upstream),
      env: { XDG_CONFIG_HOME: folder, XDG_DATA_HOME: folder },
      stdout: "null",
      stderr: "null",
    }).spawn();
    cleanup.use(child);
    await workerPortVia(port);
    targets.push({ name, port, pid: child.pid });
  }
  const samples = new Map(targets.map((target) => [target, [] as ProxyFigures[]]));
  for (let round = 0; round <= rounds; round++) {
    for (const [target, list] of samples) list.push(await sample(target, folder, seconds));
  }
  return Object.fromEntries(
    [...samples].map(([{ name }, list]) => [name, medianSample(list.slice(1))]),
  );
}

/** The results as text. */
export function proxyTable(report: ProxyReport | null): string {
  if (report === null) return "The proxy benchmark needs: apt-get install wrk nodejs caddy nginx";
  const { direct, muster } = report as Record<"direct" | "muster", ProxyFigures>;
  const heading = [`requests/s at ${CONNECTIONS}`, "muster/this", "p99 us", "CPU us/request"];
  return layOut([
    ["", ...heading, "p50 us at 1", "added"],
    ...Object.entries(report).map(([name, { rate, p99Us, cpuUs, p50Us }]) => [
      name,
      whole(rate),
      (muster.rate / rate).toFixed(2),
      ...[p99Us, cpuUs, p50Us, p50Us - direct.p50Us].map(whole),
    ]),
  ]);
}

async function sample(target: Target, folder: string, seconds: number): Promise<ProxyFigures> {
  const { name, port, pid } = target;
  const wrk = async (connections: number) => {
    const args = ["-t1", `-c${connections}`, `-d${Math.ceil(seconds)}s`, "-s", `${folder}/wrk.lua`];
    const { stdout } = await new Deno.Command("wrk", {
      args: [...args, `http://127.0.0.1:${port}/`],
    }).output();
    const output = new TextDecoder().decode(stdout);
    const [requests = 0, micros = 0, p50Us = 0, p99Us = 0, errors] =
      /^figures (.*)/m.exec(output)?.[1]?.split(" ").map(Number) ?? [];
    if (errors !== 0) throw new Error(`Requests to ${name} failed:\n${output}`);
    return { requests, rate: requests * 1e6 / micros, p50Us, p99Us };
  };
  const before = pid === undefined ? new Map() : processorTimes(pid);
  const { requests, rate, p99Us } = await wrk(CONNECTIONS);
  const cpuUs = pid === undefined ? 0 : processorMsSince(before, pid) * 1_000 / requests;
  return { rate, p99Us, cpuUs, p50Us: (await wrk(1)).p50Us };
}

/** Writes Caddy's configuration, and returns its arguments. It may keep every connection. */
function caddy(folder: string, port: number, upstream: number): string[] {
  const lines = [
    ...["{", "admin off", "auto_https off", "}", `http://:${port} {`, "bind 127.0.0.1"],
    ...[`reverse_proxy 127.0.0.1:${upstream} {`, "transport http {"],
    ...[`keepalive_idle_conns_per_host ${CONNECTIONS}`, "}", "}", "}", ""],
  ];
  Deno.writeTextFileSync(`${folder}/Caddyfile`, lines.join("\n"));
  return ["run", "--config", `${folder}/Caddyfile`];
}

/** The same for nginx, as one process. */
function nginx(folder: string, port: number, upstream: number): string[] {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${folder};`).join(" ");
  Deno.writeTextFileSync(
    `${folder}/nginx.conf`,
    `daemon off; master_process off; pid ${folder}/nginx.pid; events {}
    http {
      access_log off; keepalive_requests 1000000; ${temporary}
      upstream app { server 127.0.0.1:${upstream}; keepalive ${CONNECTIONS}; }
      server {
        listen 127.0.0.1:${port};
        location / {
          proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection "";
          proxy_set_header X-Forwarded-For $remote_addr;
        }
      }
    }`,
  );
  return ["-e", "stderr", "-c", `${folder}/nginx.conf`];
}

/** Asks the worker for its port, as soon as the proxy at `port` serves. */
async function workerPortVia(port: number): Promise<number> {
  for (const deadline = performance.now() + START_MS;;) {
    try {
      return await (await fetch(`http://127.0.0.1:${port}/port`)).json();
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

function proxyPid(): number {
  const args = ["-P", String(Deno.pid), "-f", "internal-http-proxy"];
  return Number(new TextDecoder().decode(new Deno.Command("pgrep", { args }).outputSync().stdout));
}

function programPath(name: string): string | undefined {
  const args = ["-c", 'PATH="$PATH:/usr/sbin" command -v "$0"', name];
  const { success, stdout } = new Deno.Command("sh", { args }).outputSync();
  return success ? new TextDecoder().decode(stdout).trim() : undefined;
}

/** Plays the quick tests' table of unusual messages through Caddy, whose behaviour it records. */
import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import {
  playTable,
  ScriptedWorker,
  showMismatch,
  type Version,
} from "../../support/web/unusual/player.ts";
import { until } from "../support/host_nodes.ts";
import { PORTS } from "./ports.ts";
import type { Check, Site } from "./site.ts";

const CONDA_CADDY = new URL("../../../.toolchain/caddy/bin/caddy", import.meta.url).pathname;
/** Caddy never answers a few of the malformed messages. */
const TIMEOUT_MS = 3_000;
const VERSIONS: readonly Version[] = ["HTTP/1", "HTTP/2"];

export function caddy(): Check[] {
  const programs = { "Debian's Caddy": "/usr/bin/caddy", "conda-forge's Caddy": CONDA_CADDY };
  return Object.entries(programs).flatMap(([name, program]) =>
    VERSIONS.map((version) => ({
      name: `${name}, ${version} worker`,
      run: (site) => compare(site, program, version),
    }))
  );
}

/** Caddy may differ only where the table gives a reason, or in the status of a refusal. */
async function compare(site: Site, program: string, version: Version): Promise<string> {
  if (!existsSync(program)) throw new Error(`${program} is missing: run runner/install.sh`);
  using worker = await ScriptedWorker.start(version);
  await Deno.writeTextFile(`${site.directory}/caddy.json`, configuration(worker));
  await using _caddy = new Deno.Command(program, {
    args: ["run", "--config", "caddy.json"],
    cwd: site.directory,
    env: { XDG_CONFIG_HOME: site.directory, XDG_DATA_HOME: site.directory },
    stderr: "null",
  }).spawn();
  const probe = `curl -sSf http://127.0.0.1:${PORTS.plain} https://127.0.0.1:${PORTS.secure}`;
  await until("Caddy is ready", () => site.shell(probe).then(() => true, () => false), 20);

  const results = [
    await playTable({ client: "HTTP/1", port: PORTS.plain, worker, timeoutMs: TIMEOUT_MS }),
    await playTable({ client: "HTTP/2", port: PORTS.secure, worker, timeoutMs: TIMEOUT_MS }),
  ];
  const differences = results.flatMap(({ mismatches }) => mismatches)
    // Caddy does reuse a connection after an untidy response.
    .filter(({ isOtherRefusal, actual }) => !isOtherRefusal && actual !== "reuse");
  assertEquals(differences.filter(({ row }) => row.caddy === undefined).map(showMismatch), []);
  const played = results.reduce((sum, { played }) => sum + played, 0);
  return `${played} exchanges, ${differences.length} deliberate differences`;
}

function configuration({ port, version }: ScriptedWorker): string {
  const versions = version === "HTTP/2" ? ["h2c", "2"] : ["1.1"];
  const handler = {
    handler: "reverse_proxy",
    upstreams: [{ dial: `127.0.0.1:${port}` }],
    transport: { protocol: "http", versions, compression: false },
  };
  const serverOn = (port: number) => ({
    listen: [`127.0.0.1:${port}`],
    routes: [{ handle: [handler] }],
    automatic_https: { disable: true },
    protocols: ["h1", "h2"],
  });
  const policy = { certificate_selection: { any_tag: ["app"] } };
  const servers = {
    plain: serverOn(PORTS.plain),
    secure: { ...serverOn(PORTS.secure), tls_connection_policies: [policy] },
  };
  const files = [{ certificate: "app.crt", key: "app.key", tags: ["app"] }];
  return JSON.stringify({
    admin: { disabled: true },
    apps: { http: { servers, grace_period: "1s" }, tls: { certificates: { load_files: files } } },
  });
}

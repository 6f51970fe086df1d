import { assertNotMatch } from "@std/assert";
import type { Machine } from "../machines/machine.ts";
import { until } from "../machines/shell.ts";
import { nodejs, scratch } from "./catalog.ts";
import { type Fleet, serves, webOn } from "./fleet.ts";

/** A web server that answers with the Node.js versions at install and run time, and its host. */
const SERVER = `const installed = require("fs").readFileSync("installed", "utf8").trim();
const page = [installed, process.version, require("os").hostname()].join(" ");
require("http").createServer((_, response) => response.end(page))
  .listen(process.env.PORT, "127.0.0.1");`;

/**
 * Proves that a deployed image never needs its registry again. Two versions of Node.js run from
 * images, on hosts without Node.js. Then the registry stops, and a rollback, new servers, a
 * failover and a restore from a backup must all still work.
 */
export async function proveOffline(fleet: Fleet): Promise<void> {
  const { lab } = fleet;
  const [ada, grace] = await Promise.all([fleet.server("ada"), fleet.server("grace")]);
  assertNotMatch(await fleet.machine("init ada"), /warning: .*(cannot run|install|not tried)/);
  await ada.run("! command -v node nodejs docker podman");
  const node22 = fleet.push("node:22", nodejs(22));
  const node24 = fleet.push("node:24", nodejs(24));
  await deployWithRuntime("old", node22, 3022);
  await deployWithRuntime("new", node24, 3024);
  await serves(ada, 3022, pageOf(22, "ada"));
  await serves(ada, 3024, pageOf(24, "ada"));
  lab.passed("two applications run Node.js 22 and 24 on a host that has none");

  await deployWithRuntime("old", node24, 3022);
  await serves(ada, 3022, pageOf(24, "ada"));
  const image = fleet.push("tiny:1", scratch());
  const http = { bind: "0.0.0.0", port: 3000, forward: true };
  // The image's entry point, `/httpd -f`, gets these arguments.
  const lone = { command: ["-p", "81"], protocol: "none", singleton: true };
  await fleet.deploy("tiny", { image, programs: { web: { http, replicas: 1 }, lone } });
  await fleet.registry.stop();
  await fleet.laptop.run("muster rollback old");
  await serves(ada, 3022, pageOf(22, "ada"));
  lab.passed("without the registry: a rollback");

  const alan = await fleet.server("alan");
  await fleet.machine("add grace alan");
  await serves(grace, 3022, pageOf(22, "grace"));
  await serves(grace, 3024, pageOf(24, "grace"));
  lab.passed("without the registry: machine add");

  const findSingleton = "pgrep -fx '/httpd -f -p 81'";
  await ada.run("pgrep -fx '/httpd -f'");
  await until(() => ada.run(findSingleton));
  await ada.powerOff();
  await serves(grace, 3000, /from scratch/);
  await until(() => grace.run(findSingleton).catch(() => alan.run(findSingleton)));
  await ada.boot();
  await serves(ada, 3022, pageOf(22, "ada"));
  lab.passed("without the registry: a replica and a singleton leave a dead host, which returns");

  const [edsger] = await fleet.recoverAs("edsger") as [Machine];
  await serves(edsger, 3022, pageOf(22, "edsger"));
  await serves(edsger, 3024, pageOf(24, "edsger"));
  await serves(edsger, 3000, /from scratch/);
  lab.passed("without the registry: machine init --from");

  function deployWithRuntime(name: string, runtime: string, port: number): Promise<void> {
    const programs = webOn(port, { command: "node server.js" });
    const fields = { runtime, install: "node -v > installed", programs };
    return fleet.deploy(name, fields, { "server.js": SERVER });
  }
}

function pageOf(major: number, host: string): RegExp {
  return new RegExp(`^(v${major}\\S+) \\1 ${host}$`);
}

/**
 * Each command is repeated until it ends, and each time loses its connections one step later.
 *
 * @module
 */
import { assert, assertArrayIncludes, assertEquals, assertNotEquals } from "@std/assert";
import type { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";
import { clusterOf, executableOf } from "./observe.ts";
import { packageFor } from "./packages.ts";
import { succeeded } from "./shell.ts";

const SSH = Deno.readTextFileSync(new URL("cutting_ssh.sh", import.meta.url));
const MOST_CUTS = 40;

/** The steps that each command must at least be cut at. */
const STEPS = {
  init: ["install", "unpack", "configure", "found", "token", "join@grace", "join@alan", "record"],
  upgrade: ["unpack", "switch@ada", "switch@grace", "switch@alan", "commit", "record"],
  add: ["install", "unpack", "configure", "join@edsger", "grant", "record"],
  remove: ["disable", "record"],
};

/** Cuts `init`, `upgrade`, `add` and `remove` during each step, or between each two. */
export async function proveCuts(lab: Lab, moment: "during" | "between"): Promise<void> {
  const servers = await lab.boot("ada", "grace", "alan", "edsger");
  const [ada, grace, alan, edsger] = servers;
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  laptop.machine.write("/usr/local/bin/ssh", SSH, 0o755);
  const clusters = new Set<string>();
  const written: string[] = [];

  async function repeat(command: keyof typeof STEPS, args: string): Promise<void> {
    const typed = `CUT=${moment} COMMAND=${command} muster machine ${command} ${args}`;
    await laptop.run("rm -rf ~/cuts; mkdir ~/cuts");
    for (let cuts = 0;; cuts++) {
      assert(cuts < MOST_CUTS, `${typed} never ends`);
      const outcome = await laptop.attempt(`rm -f ~/requests; ${typed}`);
      for (const id of await Promise.all(servers.map(storedCluster))) if (id) clusters.add(id);
      const reconnect = "rmdir ~admin/offline; ip rule delete dport 22 unreachable";
      if ((await laptop.machine.attempt(reconnect)).code !== 0) {
        succeeded(typed, outcome);
        break;
      }
      const key = `cut/${command}-${cuts}`;
      if (await write(command === "remove" ? grace : ada, key)) written.push(key);
    }
    const steps = (await laptop.run("ls -tr ~/cuts")).split("\n");
    assertArrayIncludes(steps, STEPS[command]);
    lab.passed(`${command} ends after cuts at ${steps.join(", ")}`);
  }

  const [current, next] = [await packageFor(laptop), await packageFor(laptop, "next")];
  await repeat("init", `ada grace alan --install hello ${current}`);
  await clusterOf(laptop, [ada, grace, alan]);
  assert(written.length > 0, "Nothing was written between the attempts");
  const old = await executableOf(ada);
  await repeat("upgrade", next);
  for (const server of [ada, grace, alan]) assertNotEquals(await executableOf(server), old);
  await repeat("add", `edsger ${next}`);
  await clusterOf(laptop, servers);
  await repeat("remove", "ada");

  const rest = [grace, alan, edsger];
  assertEquals([...clusters], [(await clusterOf(laptop, rest)).cluster]);
  await ada.run("! systemctl is-enabled muster && ! systemctl is-active muster");
  for (const server of rest) {
    await server.run(`hello; systemctl is-enabled muster; test -s /var/lib/muster/admin.token
      ! grep -F ${ada.address} /etc/muster/machines.json`);
  }
  for (const server of servers) {
    await server.run("! systemctl cat muster | cat - /etc/muster/muster.env | grep '^[^#]*MAKE_'");
  }
  await laptop.run("muster health --wait --may-fail 1");
  assertArrayIncludes((await laptop.run("muster kv list cut/")).split(/\s+/), written);
  lab.passed(`there was only one cluster, and it has all ${written.length} acknowledged writes`);
}

async function storedCluster(server: Machine): Promise<string | undefined> {
  const { stdout } = await server.attempt("cat /var/lib/muster/muster.record");
  return /"cluster":"(.+?)"/.exec(stdout)?.[1];
}

/** Returns whether the write was acknowledged: the node may be absent, or restarting. */
async function write(server: Machine, key: string): Promise<boolean> {
  const flags = `-e ${server.address} --token @/var/lib/muster/admin.token --timeout 2s`;
  return (await server.attempt(`muster kv put ${key} kept ${flags}`)).code === 0;
}

/**
 * The usual path, typed as a new user would: through `npx`, and with no edit on a server.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertNotEquals, assertNotMatch } from "@std/assert";
import { VERSION } from "../../../lib/base/core/mod.ts";
import { httpsSite } from "./https.ts";
import type { Lab } from "./lab.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { clusterOf, executableOf, startTimesOf, unchanged } from "./observe.ts";
import { packageFor } from "./packages.ts";
import { until } from "./shell.ts";
import { underLoad, visit, visitOnce, webProgram, writeShop } from "./site.ts";

const [SHOP, API] = ["shop.example.com", "api.example.com"];
const NEXT_VERSION = VERSION.replace(/\d+$/, (patch) => String(Number(patch) + 1));
const PROGRAMS = {
  web: webProgram({ port: 443, tls: "auto", hosts: [SHOP] }),
  api: { ...webProgram({ port: 443, tls: "auto", hosts: [API], forward: true }), replicas: 2 },
  repeat: { command: ["cat"], protocol: "plain", minHealthyMs: 0 },
};

/** Setup, HTTPS, a reboot, new servers, an upgrade and a removal. */
export async function proveLifeCycle(lab: Lab): Promise<void> {
  const first = await lab.boot("ada", "grace", "alan");
  const [ada, grace, alan] = first;
  const laptop = await lab.laptop();
  const { site, certsSetup } = await httpsSite(laptop, grace, [SHOP, API]);
  await writeShop(laptop.machine, { programs: PROGRAMS });

  await laptop.run("muster machine init ada grace alan --install busybox --tag zone=a --tag ssd=1");
  await laptop.run(`muster ${certsSetup}`);
  await laptop.run("muster deploy /srv/shop");
  await visit(laptop, site, first);
  lab.passed(`three servers serve HTTPS after ${laptop.history.length} commands`);

  await laptop.skipNpx();
  await laptop.refused("timeout 1 bash -c '< /dev/tcp/ada/8001'");
  const { cluster, members } = await clusterOf(laptop, first);
  for (const { tags } of members) assertEquals([tags["zone"], tags["ssd"]], ["a", "1"]);
  for (const server of first) {
    assertNotMatch(await server.run("grep -v '^#' /etc/muster/muster.env"), /MAKE_?MASTER/i);
    await server.run("! command -v node");
  }
  await useEverydayCommands(laptop);
  const colleague = await lab.laptop("colleague");
  await colleague.run("muster login colleague@grace");
  assertEquals(await colleague.run("muster kv get color"), "blue");
  lab.passed("everyday commands work through SSH, and a colleague logs in with one");

  await Promise.all(first.map((server) => server.reboot()));
  await visit(laptop, site, first);
  await clusterOf(laptop, first);
  await ada.powerOff();
  const heal = lab.network.cut(ada.address);
  assertEquals(await until(() => laptop.run("muster kv get color")), "blue");
  heal();
  await ada.boot();
  await clusterOf(laptop, first);
  lab.passed("all serve again after a reboot, and commands work while the first has no power");

  const [edsger, barbara] = await lab.boot("edsger", "barbara");
  await colleague.run(`muster machine add edsger --tag zone=b ${await packageFor(colleague)}`);
  const serving = [...first, edsger];
  await visitOnce(laptop, site, serving);
  await laptop.run("muster machine add barbara --observer --address eth0");
  await barbara.run("command -v busybox; test ! -e /var/lib/muster/admin.token");
  const all = [...serving, barbara];
  const grown = (await clusterOf(laptop, all)).members;
  assertEquals(grown.find(({ name }) => name === "edsger")?.tags["zone"], "b");
  await laptop.refused("muster transfer barbara", /vote/);
  lab.passed("one command adds a server with the same packages, or one that never votes");

  const before = await executableOf(ada);
  await laptop.run(`sed -i 's/"${VERSION}"/"${NEXT_VERSION}"/' lib/base/core/version.ts`);
  let requests = await underLoad(site, serving, () => laptop.run("muster machine upgrade"));
  assertNotEquals(await executableOf(ada), before);
  const status = JSON.parse(await laptop.run("muster status --cluster --json"));
  for (const { version } of status.members) assertEquals(version, NEXT_VERSION);
  const started = await startTimesOf(all);
  // On a busy machine, an election may replace the master during the upgrade.
  const last = all[started.indexOf(Math.max(...started))] as Machine;
  const log = await last.run("journalctl -u muster --invocation=-1 -o cat | sed '/got SIGTERM/q'");
  assertEquals(log.match(/\S+(?= is the master)/g)?.at(-1), last.name);
  await laptop.run("muster machine upgrade --install hello");
  assertEquals(await startTimesOf(all), started);
  for (const server of all) await server.run("hello");
  lab.passed(`one command upgrades all, the master last; none of ${requests} requests failed`);

  requests = await underLoad(site, serving, () => laptop.run("muster machine remove ada"));
  await laptop.run("muster ca --rotate");
  await ada.reboot();
  assertEquals(await ada.run("systemctl show muster -P ActiveState"), "inactive");
  assert(await ada.run("ls /var/lib/muster") !== "", "The data was not kept");
  const rest = [grace, alan, edsger, barbara];
  await colleague.run("muster login colleague@edsger");
  assertEquals((await clusterOf(colleague, rest)).cluster, cluster);
  await laptop.run("muster health --wait --may-fail 1");
  assertEquals(await laptop.run("muster kv get color"), "blue");
  lab.passed(`one command removes the first server; none of ${requests} requests failed`);

  const programs = { store: { ...PROGRAMS.repeat, on: { zone: "b" } } };
  await writeShop(laptop.machine, { name: "db", volumes: { files: { path: "files" } }, programs });
  await laptop.run("muster deploy /srv/shop");
  await unchanged(rest, () => laptop.refused("muster machine remove edsger", /volume/));
  lab.passed("the holder of a volume is not removed");
}

async function useEverydayCommands(laptop: Laptop): Promise<void> {
  const expected = {
    "muster kv put color blue": /revision/,
    "muster status --cluster": /alan/,
    "muster ps": /web/,
    "muster releases shop": /live/,
    "muster certs": /valid/,
    "muster call repeat 42": /^42$/,
    "muster lock nightly -- echo held": /held/,
    "echo piped | muster exec shop --node alan -- cat": /^piped$/,
    "muster exec shop -- head -c 5000000 /dev/zero | wc -c": /^5000000$/,
    "muster exec shop -- cat /var/lib/muster/admin.token 2>&1 || true": /No such file/,
    "muster logs shop": /web|exec/,
    "muster backup ~/backup && test -s ~/backup && echo saved": /saved/,
  };
  for (const [typed, pattern] of Object.entries(expected)) {
    assertMatch(await laptop.run(typed), pattern);
  }
  await until(() => laptop.machine.run("! pgrep -ax ssh"));
}

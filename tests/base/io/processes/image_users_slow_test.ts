/** Tests sandboxes with an image's real users. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { entryPorts } from "../../../../lib/base/io/processes/images/network.ts";
import { eventually } from "../../../support/eventually.ts";
import { namesIn } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";
import { poll } from "../../../support/polling.ts";
import { testAsNode, Watched, WWW } from "./image_node.ts";

const test = testAsNode.bind(undefined, import.meta);
const RIGHTS = "id; grep -E '^(Cap|NoNewPrivs)' /proc/self/status | cut -f2 | xargs";
const NONE = "0000000000000000";
/** Podman's default capabilities. */
const PODMAN = "00000000800405fb";

await test("an image has its own users, groups and devices, as under Podman", async (node) => {
  const script = `${RIGHTS}; echo $$; umask; ls /proc/self/fd | xargs; hostname; cat /etc/hostname
    stat -c '%a %u %n' /tmp /dev/shm /dev/mqueue; echo out >/dev/stdout; echo error >/dev/stderr`;
  const common = [
    ...["1", "0022", "0 1 2 3", "web", "web"],
    ...["1777 0 /tmp", "1777 0 /dev/shm", "1777 0 /dev/mqueue", "out", "error"],
  ];
  assertEquals(await node.lines(script, { image: { hostname: "web" } }), [
    "uid=0(root) gid=0(root) groups=0(root)",
    `${NONE} ${PODMAN} ${PODMAN} ${PODMAN} ${NONE} 1`,
    ...common,
  ]);
  assertEquals(await node.lines(script, { image: { hostname: "web", user: WWW } }), [
    "uid=33(www) gid=33(www) groups=33(www),50(staff)",
    `${NONE} ${NONE} ${NONE} ${PODMAN} ${NONE} 1`,
    ...common,
  ]);
  const switching = `mkdir -m 700 /volume/a /b; chown www: /volume/a /b; (umask 077; : >/private)
    su www -c 'id -u; : >/volume/a/x; : >/b/x; cat /private; echo log >/dev/stdout'`;
  assertEquals(await node.lines(switching, { image: { isProcessOne: false } }), [
    "33",
    "cat: can't open '/private': Permission denied",
    "log",
  ]);
  assertEquals(await node.inPool("stat -c %u:%g volume/a/x"), "33:33");
  const env = { LD_PRELOAD: "/absent.so", "a.b": "c" };
  const variables = await node.lines("", {
    start: { command: ["env"], env },
    image: { user: WWW },
  });
  assertEquals(variables.filter((line) => /^(LD_|a\.b|MUSTER|ERROR)/.test(line)).sort(), [
    "LD_PRELOAD=/absent.so",
    "a.b=c",
  ]);
});

const OTHER_COREUTILS = "a sandbox needs no printf program, and runs each tool under its own name";
// The test's node is still root here, and has its own mount namespace.
if (Deno.env.get("MUSTER_TEST_NODE")?.startsWith(OTHER_COREUTILS)) {
  const script = "mount -t tmpfs none /usr/local/bin; ln -s /bin/false /usr/local/bin/printf";
  await outputOf(["sh", "-ec", script], "/");
}

await test(OTHER_COREUTILS, async (node) => {
  // The kernel takes this name from the same path as `AT_EXECFN`.
  const options = {
    image: { tools: ["head"] },
    start: { command: ["head /proc/self/comm"] },
  } as const;
  assertEquals(await node.lines("", options), ["head"]);
});

await test("an account whose name is a number does not replace that id", async (node) => {
  await node.inPool(`cd layers/base/etc
    echo 33:x:0:0::/:/bin/sh >>passwd; printf '%s\\n' 33:x:0: 50:x:7: >>group`);
  assertEquals(await node.lines("id -u; id -G", { image: { user: WWW } }), ["33", "33 50"]);
});

await test("a program that listens at its HOSTNAME is reached", async (node) => {
  await node.processes.enableImages("names");
  await node.inPool("echo page >volume/index.html");
  const hosts = () => [{ names: ["web"], isOwn: true, ports: [] }];
  const network = { reachable: () => [], hosts, listen: 80, published: 8_000 };
  const image = { hostname: "box", network };
  // Older versions of pasta connect to the loopback address, as this does.
  const script = `name=$(env | sed -n s/^HOSTNAME=//p); httpd -p $(hostname -i):80 -h /volume
    echo $name $(wget -qO- http://127.0.0.1:${entryPorts(network).get(80)}); sleep 600`;
  await using worker = node.spawn(script, { image });
  await eventually("a line", () => worker.lines.length > 0, [], 60_000);
  assertEquals(worker.lines, ["box page"]);
  assertEquals(await (await fetch("http://127.0.0.1:8000")).text(), "page\n");

  const unset = [
    {
      image: { hostname: "box", network: { reachable: () => [], hosts } },
      isolation: { hasImageUsers: false },
    },
    { image: { hostname: "box" } },
  ];
  for (const options of unset) {
    const lines = await node.lines("", { ...options, start: { command: ["env"] } });
    assertEquals(lines.filter((line) => line.startsWith("HOSTNAME")), []);
  }
});

await test("mounts keep the owners of their parents, and any user reads a secret", async (node) => {
  await node.inPool(`mkdir -p layers/base/var/www layers/top/var/www/html layers/base/srv
    chown 33:50 layers/top/var/www; chmod 2750 layers/top/var/www; chmod 711 layers/base/srv
    ln -s /tmp layers/top/link; echo setting >config; mkdir other`);
  const layers = { directory: `${node.folder}/layers`, names: ["base", "top"] };
  const files = [
    { to: "/run/secrets/password", secret: "PASSWORD" },
    { to: "/srv/key", secret: "PASSWORD", mode: 0o600 },
    { to: "/var/www/html/deep/config", from: `${node.folder}/config` },
  ];
  const mounts = [
    { from: `${node.folder}/volume`, to: "/var/www/html" },
    { from: `${node.folder}/other`, to: "/link/other" },
  ];
  const script = `stat -c '%a %u:%g %n' /var/www /srv /link /run/secrets/password /srv/key
    cat /run/secrets/password /var/www/html/deep/config; : >/var/www/new`;
  const start = { secrets: { PASSWORD: "sesame\n" } };
  const options = { image: { layers, files, user: WWW }, isolation: { mounts }, start };
  const lines = await node.lines(script, options);
  assertEquals(lines.slice(0, 5), [
    ...["2750 33:50 /var/www", "711 0:0 /srv", "755 0:0 /link"],
    ...["444 0:0 /run/secrets/password", "600 0:0 /srv/key"],
  ]);
  assertEquals(lines.slice(6), ["setting"]);
});

await test("any user listens on port 80, and is checked and measured", async (node) => {
  await node.processes.enableImages("image");
  await node.inPool("echo page >volume/index.html");
  for (const user of [{ uid: 0, gid: 0 }, WWW]) {
    const network = { reachable: () => [], listen: 80, published: 8_000 + user.uid };
    const image = { user, network, healthcheck: "id -u; exit 3" };
    const script = "big=$(yes | head -c 20000000); httpd -f -h /volume & wait";
    await using worker = node.spawn(script, { image });
    const { pid, startCheck } = worker.process;
    await poll(
      "a listener",
      async () => (await node.processes.listeningPorts(pid, network)).has(80),
    );
    assertEquals(await (await fetch(`http://127.0.0.1:${network.published}`)).text(), "page\n");
    const joined = { user, network: { reachable: () => [], sharedWith: pid } };
    assertEquals(await node.lines("wget -qO- http://localhost", { image: joined }), ["page"]);
    const check = new Watched(startCheck!);
    assertEquals([(await check.ended).code, check.lines], [3, [String(user.uid)]]);
    const usage = await new Promise((told) => node.processes.usage([pid], told));
    assert(usage instanceof Map && usage.get(pid).residentBytes > 20e6, Deno.inspect(usage));
  }
});

await test("a user's command gets a terminal, and its daemons get time to stop", async (node) => {
  const window = { columns: 80, rows: 24 };
  const shell = await node.command("exec sh", { image: { user: WWW } }, { window });
  const type = (keys: string) => shell.write(new TextEncoder().encode(`${keys}\n`));
  await type("echo $(id -u) $(stty size) >$(tty)");
  await shell.prints("33 24 80");
  shell.resize({ columns: 100, rows: 30 });
  await type("until [ \"$(stty size)\" = '30 100' ]; do sleep 0.1; done; exit 5");
  assertEquals((await shell.ended).code, 5);

  const daemon = "trap 'sleep 0.5; echo saved; exit' TERM; echo up; while :; do sleep 0.1; done";
  const image = { user: WWW, isProcessOne: false };
  const command = await node.command(`setsid sh -c "${daemon}" & wait`, { image });
  await command.prints("up");
  command.stop();
  await command.ended;
  assertMatch(command.text(), /saved/);
});

await test("the layers that a power cut has left are removed", async (node) => {
  const roots = `${node.folder}/data/muster.isolation/roots`;
  await node.inPool(`mkdir -p ${roots}/old/a; cd ${roots}/old; : >a/b; chown -R 33 a; chmod 700 a`);
  await node.isolate();
  await eventually("the removal", () => namesIn(roots).length === 0);
});

await test("a sandbox that is killed as it starts leaves no layer", async (node) => {
  const roots = `${node.folder}/data/muster.isolation/roots`;
  for (let attempt = 0; attempt < 10; attempt++) {
    await eventually("the removal", () => namesIn(roots).length === 0);
    const worker = node.spawn("exec sleep 601");
    // The keeper starts about a millisecond after the directory exists, so this must not yield.
    const endAt = performance.now() + 5_000;
    while (namesIn(roots).length === 0 && performance.now() < endAt);
    await worker[Symbol.asyncDispose]();
  }
});

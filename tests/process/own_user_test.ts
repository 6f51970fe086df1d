/** An unsecured node that runs commands, and the other users of its machine. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { SystemClock, systemPorts } from "../../lib/base/io/mod.ts";
import { Bridges } from "../../lib/base/io/processes/images/bridges.ts";
import { SystemProcesses } from "../../lib/base/io/processes/mod.ts";
import { OwnUser } from "../../lib/base/transport/mod.ts";
import { createProxy } from "../../lib/hosting/web/mod.ts";
import { connect } from "../../lib/mod.ts";
import { Child, MAIN } from "../support/child.ts";
import { eventually } from "../support/eventually.ts";
import { freePort } from "../support/free_ports.ts";
import { inFolder } from "../support/in_folder.ts";
import { answerToNobody, NEEDS_ROOT } from "../support/other_user.ts";
import { ProcessCluster } from "../support/process_cluster.ts";

const REFUSED = "admits only its own user and root";

function pageRequest(address: string): string {
  return `GET / HTTP/1.1\r\nhost: ${address}\r\n\r\n`;
}

Deno.test("muster dev admits other users only with --insecure", NEEDS_ROOT, async () => {
  await inFolder(async (folder) => {
    const programs = { parrot: { command: ["cat"], protocol: "plain", minHealthyMs: 0 } };
    Deno.writeTextFileSync(`${folder}/services.json`, JSON.stringify({ name: "shop", programs }));
    for (const flags of [[], ["--insecure"]]) {
      const ports = [freePort(), freePort()];
      const [node = "", http = ""] = ports.map((port) => `127.0.0.1:${port}`);
      const args = ["dev", folder, `--myport=${ports[0]}`, `--http=${ports[1]}`, ...flags];
      const dev = new Child([Deno.execPath(), "run", "-A", MAIN, ...args]);
      try {
        await dev.printed(/^ready/m);
        const isOpen = flags.length > 0;
        assertStringIncludes(await answerToNobody(node), isOpen ? "welcome" : REFUSED);
        assertStringIncludes(await answerToNobody(http, pageRequest(http)), isOpen ? "200" : "403");
        await using client = await connect({ clusterip: node, context: "none" });
        assertEquals((await client.members()).members.length, 1);
        assert(
          await (await fetch(`http://${http}/`)).text().then((page) => page.includes("<html")),
        );
      } finally {
        await dev.kill();
      }
    }
  });
});

Deno.test("no member of a cluster with --deploys admits other users", NEEDS_ROOT, async () => {
  await inFolder(async (folder) => {
    await using cluster = new ProcessCluster();
    await using source = new ProcessCluster(new URL("../../main.ts", import.meta.url).pathname);
    const ada = await cluster.start("ada", undefined, "--deploys", "--data", `${folder}/ada`);
    assertStringIncludes(await answerToNobody(ada.address), REFUSED);
    await assertRejects(() => source.start("alan", ada), Error, "--allow-run=sh");
    source.hasAllPermissions = true;
    const grace = await source.start("grace", ada);
    assertStringIncludes(await answerToNobody(grace.address), REFUSED);
    await assertRejects(() => source.start("alan", grace, "--insecure"), Error, "its own user");
  });
});

Deno.test("--deploys joins neither an open cluster nor another user", NEEDS_ROOT, async () => {
  await inFolder(async (folder) => {
    await using cluster = new ProcessCluster();
    const open = await cluster.start("ada", undefined);
    assertStringIncludes(await answerToNobody(open.address), "welcome");
    const join = (address: string, ...flags: string[]) =>
      cluster.start("grace", { address }, "--deploys", "--data", `${folder}/grace`, ...flags);
    await assertRejects(() => join(open.address), Error, "admits every user of this machine");

    const server = `import socket
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
held = []
while True:
    held.append(server.accept()[0])
    held[-1].sendall(b'\\0\\0\\0\\x12{"type":"welcome"}')`;
    const setUser = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
    const other = new Child([...setUser, "/usr/bin/python3", "-I", "-c", server]);
    const [port] = await other.printed(/^\d+/);
    await assertRejects(() => join(`127.0.0.1:${port}`), Error, REFUSED).finally(() =>
      other.kill()
    );

    assertStringIncludes(
      await answerToNobody((await join(open.address, "--insecure")).address),
      "welcome",
    );
  });
});

Deno.test("a proxy port admits no other user, even with the members' ids", NEEDS_ROOT, async () => {
  const host = "127.0.0.1";
  const proxy = createProxy({
    clock: new SystemClock(),
    processes: new SystemProcesses(),
    host,
    checksUsers: true,
    warn() {},
  });
  try {
    const peer = { id: "b", name: "b", mayVote: true, address: `${host}:${freePort()}`, pin: null };
    const listen = { host, port: 0 };
    proxy.setPeers({ self: "a", listen, certificate: null, peers: [peer], programs: [] });
    await eventually("the proxy listens", () => proxy.peerStatus !== undefined);
    const address = `${host}:${proxy.peerStatus?.port}`;
    const preface = '{"from":"b","to":"a","kind":"probe"}\n';
    assertEquals(await answerToNobody(address, preface), "");
    using own = await Deno.connect({ hostname: host, port: proxy.peerStatus!.port });
    await own.write(new TextEncoder().encode(preface));
    assertEquals(await own.read(new Uint8Array(3)), 3);
  } finally {
    await proxy.stop();
  }
});

Deno.test("a sandbox's bridge to the node admits no other user", NEEDS_ROOT, async () => {
  const userCheck = new OwnUser(systemPorts().findPeerUser!, () => false);
  userCheck.turnOn();
  const host = "127.0.0.2";
  await using node = Deno.serve(
    { hostname: host, port: 0, onListen() {} },
    () => new Response("node"),
  );
  const bridges = new Bridges();
  try {
    const address = `127.0.0.1:${bridges.portFor({ host, port: node.addr.port, userCheck })}`;
    assertEquals(await answerToNobody(address, pageRequest(address)), "");
    assertEquals(await (await fetch(`http://${address}`)).text(), "node");
  } finally {
    bridges.close();
  }
});

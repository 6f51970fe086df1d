import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { connect } from "node:tls";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { dial, ECHO_COMMAND, exchange } from "../../../support/echo_server.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster, type ProcessNode } from "../../../support/process_cluster.ts";

/** ada is the only voter, bob runs the database, and cy its user. */
const TCP_HOSTS = { ada: "127.0.0.2", bob: "127.0.0.3", cy: "127.0.0.4" };
type Name = keyof typeof TCP_HOSTS;

/** Other systems have only one loopback address. */
const options = { ignore: Deno.build.os !== "linux", sanitizeOps: false, sanitizeResources: false };

Deno.test("the proxy port follows the cluster's trust", options, async (t) => {
  await inFolder(async (folder) => {
    await using cluster = new ProcessCluster(await installedMain());
    const portsOfAll = () => ({ ada: freePort(), bob: freePort(), cy: freePort() });
    const [ports, proxyPorts, port, closed] = [portsOfAll(), portsOfAll(), freePort(), freePort()];
    const nodes = {} as Record<Name, ProcessNode>;
    const start = async (name: Name, ...flags: string[]) => {
      flags.push("--deploys", "--host", "127.0.0.1", "--data", `${folder}/${name}`);
      flags.push("--tcp-host", TCP_HOSTS[name], "--tag", `name=${name}`);
      flags.push("--myport", `${ports[name]}`, "--proxy-listen", `${proxyPorts[name]}`);
      nodes[name] = await cluster.start(name, name === "ada" ? undefined : nodes.ada, ...flags);
    };
    const muster = async (words: string) => {
      const access = ["--clusterip", nodes.ada.address, "--token", token];
      const { code, out, err } = await startProgram([...words.split(" "), ...access]).done;
      assertEquals(code, 0, `${words}: ${out}\n${err}`);
      return `${out}\n${err}`.replace(/\s+/g, " ");
    };
    const tokenFrom = async (words: string) => (await muster(words)).match(/muster-1-\S+/)![0];
    const deploy = (name: string, member: Name, program: object, uses: string[] = []) => {
      const main = { ...program, on: { name: member }, minHealthyMs: 0 };
      const file = JSON.stringify({ name, uses, programs: { main } });
      Deno.mkdirSync(`${folder}/${name}`, { recursive: true });
      Deno.writeTextFileSync(`${folder}/${name}/services.json`, file);
      return muster(`deploy ${folder}/${name} --approve ${member}`);
    };
    const deployShop = () =>
      deploy("shop", "cy", { command: "sleep 600", protocol: "none" }, ["db/main"]);
    const isOpen = (name: Name) =>
      dial("127.0.0.1", proxyPorts[name]).then((socket) => socket.close()).then(
        () => true,
        () => false,
      );
    /** A connection that has reached the database. */
    const session = async (from: Name) => {
      let socket!: Deno.TcpConn;
      const echo = async () => {
        socket = await dial(TCP_HOSTS[from], port);
        await socket.write(Uint8Array.of(1));
        return await socket.read(new Uint8Array(1)) === 1;
      };
      await secondsUntil(`${from} reaches the database`, () => echo().catch(() => false), 40);
      return socket;
    };
    /** cy's node is frozen meanwhile, so that bob has to close the connection. */
    const assertCutBy = async (words: string) => {
      using socket = await session("cy");
      let isClosed = false;
      socket.read(new Uint8Array(1)).catch(() => {}).then(() => isClosed = true);
      nodes.cy.signal("SIGSTOP");
      try {
        await muster(words);
        await secondsUntil("the connection closes", () => isClosed, 20);
      } finally {
        nodes.cy.signal("SIGCONT");
      }
    };

    await start("ada", "--secure");
    let token = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
    await start("bob", "--token", await tokenFrom("token create --join"));
    const misled = ["--proxy-advertise", `127.0.0.1:${closed}`];
    await start("cy", "--token", await tokenFrom("token create --join"), ...misled);

    await t.step("it opens only where it is needed, and answers no stranger", async () => {
      assert(!await isOpen("ada"));
      const said = await deploy("db", "bob", { command: ECHO_COMMAND, tcp: { port } });
      assert(!said.includes("proxy port"), said);
      (await session("ada")).close();
      assertEquals([await isOpen("bob"), await isOpen("cy")], [true, false]);
      const preface = { from: nodes.ada.id, to: nodes.bob.id, kind: "tcp", program: "db/main" };
      const socket = connect(proxyPorts.bob, "127.0.0.1", { rejectUnauthorized: false });
      socket.write(`${JSON.stringify(preface)}\nhi`);
      assertEquals(await socket.take(1).toArray(), []);
    });

    await t.step("a deploy names a port that cannot be reached", async () => {
      const warning = `ada cannot reach the proxy port of cy, TCP 127.0.0.1:${closed}: ` +
        "the port is closed, or a firewall rejects the connection";
      assertStringIncludes(await deployShop(), warning);
    });

    await t.step("connections outlast the quorum, and nodes restart without one", async () => {
      const socket = await session("cy");
      await cluster.kill(nodes.ada);
      assertEquals(await exchange(socket, "on"), `on@${TCP_HOSTS.bob}`);
      for (const name of ["bob", "cy"] as const) {
        await cluster.kill(nodes[name]);
        await start(name);
        (await session("cy")).close();
      }
      const held = await session("cy");
      await start("ada");
      (await session("ada")).close();
      assertEquals(await exchange(held, "on"), `on@${TCP_HOSTS.bob}`);
    });

    await t.step("connections outlast rotations of the CA", async () => {
      const socket = await session("cy");
      const hasRotated = () =>
        muster("ca --json").then((text) => JSON.parse(text).authorities.length === 1, () => false);
      await muster("ca --rotate");
      await secondsUntil("the CA is rotated", hasRotated, 60);
      token = await tokenFrom("ca --rotate --stolen");
      await secondsUntil("the stolen CA is replaced", hasRotated, 60);
      (await session("ada")).close();
      assertEquals(await exchange(socket, "on"), `on@${TCP_HOSTS.bob}`);
    });

    await t.step("revoking an approval closes connections, and the port", async () => {
      await assertCutBy("undeploy shop --node cy");
      await secondsUntil("the port closes", async () => !await isOpen("cy"), 30);
    });

    await t.step("removing a member closes its connections", async () => {
      await deployShop();
      await assertCutBy("remove cy --force");
    });
    for (const node of [nodes.bob, nodes.ada]) await cluster.leave(node);
    await assertRejects(() => dial("127.0.0.1", proxyPorts.bob));
  });
});

/**
 * Tests the authentication and failover of `muster console`, run as a process, over HTTP. It prints
 * a link with a one-time code, which a browser exchanges for the credential of its later requests.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { get } from "node:http";
import { type Link, type Network, parseAddress, retry } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import { EtcdServer, WHY_NO_ETCD } from "../support/etcd_server.ts";
import { eventually } from "../support/eventually.ts";
import { inFolder } from "../support/in_folder.ts";
import { KillablePorts } from "../support/killable_ports.ts";
import { Child, MAIN, PROGRAM } from "../support/child.ts";
import { found, NOBODY, run } from "../support/cli_harness.ts";

const MUSTER = [Deno.execPath(), "run", "-A", MAIN];

/**
 * Waits for the command's first sign-in link. Returns its parts, and functions to send requests.
 */
async function consoleOf(command: Child) {
  const [, base = "", port = "", code = ""] = await command.printed(
    /(http:\S+:(\d+)\/)#sign-in\/(\w+)/,
  );
  const ask = async (route: string, secret: string, headers: Record<string, string> = {}) => {
    const [method = "", path] = route.split(" /");
    const response = await fetch(base + path, {
      method,
      headers: {
        authorization: `Bearer ${secret}`,
        "content-type": "application/json",
        ...headers,
      },
    });
    return { status: response.status, text: await response.text() };
  };
  const signIn = async (): Promise<string> =>
    JSON.parse((await ask("POST /api/v1/sign-in", code)).text).credential;
  return { base, port, code, ask, signIn };
}

Deno.test("the console serves no data without the credential, or to another origin", async () => {
  await using node = await found({ name: "lovelace" });
  await using stack = new AsyncDisposableStack();
  const args = ["console", "--clusterip", node.address];
  const command = stack.adopt(new Child([...PROGRAM, ...args]), (child) => child.kill());
  const { base, port, code, ask, signIn } = await consoleOf(command);
  const protectedPaths = [
    "metrics",
    "readyz",
    "livez",
    "api/v1/members",
    "api/v1/stream",
    "%61pi/v1/status",
  ];
  for (const path of protectedPaths) {
    for (const secret of ["", code]) {
      assertEquals((await ask(`GET /${path}`, secret)).status, 401, path);
    }
  }
  assert(!(await ask("GET /", "")).text.includes("lovelace"));
  const foreign = { origin: "http://127.0.0.1:1" };
  assertEquals((await ask("POST /api/v1/sign-in", code, foreign)).status, 403);

  const credential = await signIn();
  assertEquals(await signIn(), undefined);
  await command.printed(/For another browser: http/);
  assertMatch((await ask("GET /metrics", credential)).text, /lovelace/);
  assertEquals((await ask("GET /metrics", "")).status, 401);
  assertEquals((await ask("GET /metrics", credential, foreign)).status, 403);
  assertEquals((await ask("GET /api/v1/usage", credential)).status, 400);
  // After DNS rebinding, a request arrives with another site's Host header.
  const headers = { host: `rebound.example:${port}`, authorization: `Bearer ${credential}` };
  const rebound = await new Promise((resolve) =>
    get(
      `${base}metrics`,
      { headers, agent: false },
      (reply) => reply.resume().on("end", () => resolve(reply.statusCode)),
    )
  );
  assertEquals(rebound, 403);

  assertMatch((await run([...args, "--print", "--port", port])).err, /already in use.*--port/s);
  command.signal("SIGINT");
  const ended = await command.ended();
  assertEquals(ended.code, 0);
  assertMatch(ended.err, /Cannot start a browser.*open the link yourself/);
});

Deno.test(
  `with etcd, the console has its token's rights, and exits when that is revoked${WHY_NO_ETCD}`,
  { ignore: WHY_NO_ETCD !== "" },
  () =>
    inFolder(async (folder) => {
      await using etcd = await EtcdServer.start();
      await using stack = new AsyncDisposableStack();
      const start = (...args: string[]) =>
        stack.adopt(new Child(["env", `XDG_CONFIG_HOME=${folder}`, ...MUSTER, ...args]), (child) =>
          child.kill());
      const node = start(
        "--secure",
        "--makeMasterOnError",
        "--myport=0",
        "--name=ada",
        `--data=${folder}/data`,
        "--clusterip=127.0.0.1:1",
        `--state=etcd://${etcd.addresses[0]}`,
      );
      const [, address = ""] = await node.printed(/^ready.*?(127[\d.]+:\d+)/m);
      const admin = ["--clusterip", address, "--token", `@${folder}/data/admin.token`];
      const token = (await start("token", "create", "--role", "read-only", ...admin).ended()).out
        .trim();
      const command = start("console", "--print", "--clusterip", address, "--token", token);
      const { ask, signIn } = await consoleOf(command);
      const credential = await signIn();
      const { principal, rules } = JSON.parse((await ask("GET /api/v1/session", credential)).text);
      assert(rules.includes("see") && !rules.includes("admin"));
      for (
        const path of ["members", "kv?prefix=", "locks", "apps", "services", "usage?member=ada"]
      ) {
        assertEquals((await ask(`GET /api/v1/${path}`, credential)).status, 200, path);
      }
      assertEquals((await ask("DELETE /api/v1/kv/key", credential)).status, 403);

      await start("token", "revoke", principal.split(":")[1], ...admin).ended();
      const { code, err } = await command.ended();
      assertEquals(code, 4);
      assertMatch(err, /revoked/);
    }),
);

Deno.test("the console switches members when its own is cut off from the majority", async () => {
  await using stack = new AsyncDisposableStack();
  const adasConnections: Link[] = [];
  let isCut = false;
  // Starts a node whose connections to or from ada are recorded, and fail once `isCut` is set.
  const start = (name: string, ada = NOBODY) => {
    const ports = stack.adopt(new KillablePorts(), (each) => each.die());
    const dial: Network["dial"] = (address, timeoutMs, handler) =>
      ports.network.dial(address, timeoutMs, {
        failed: (failure) => handler.failed(failure),
        connected(link) {
          if (name !== "ada" && address.port !== ada.port) return handler.connected(link);
          adasConnections.push(link);
          if (!isCut) return handler.connected(link);
          link.close("cut");
          handler.failed({ kind: "timeout", message: "cut" });
        },
      });
    const options = { name, port: 0, join: [ada], makeMasterOnError: name === "ada" };
    return startNode({ ...ports, network: { ...ports.network, dial } }, options);
  };
  const ada = await start("ada");
  const others = await Promise.all(
    ["bob", "cy"].map((name) => start(name, parseAddress(ada.address))),
  );
  await eventually(
    "all three vote",
    () =>
      others.every(({ members }) => members.filter(({ role }) => role === "voter").length === 2),
  );
  const args = ["console", "--print", "--clusterip", ada.address];
  const command = stack.adopt(new Child([...PROGRAM, ...args]), (child) => child.kill());
  const { ask, signIn } = await consoleOf(command);
  const credential = await signIn();

  isCut = true;
  for (const link of adasConnections) link.close("cut");
  const showsNewMaster = async () => {
    const { master } = JSON.parse((await ask("GET /api/v1/members", credential)).text);
    assert(others.some(({ id }) => id === master), `the master is ${master}`);
  };
  const { clock } = systemPorts();
  await retry(clock, showsNewMaster, {
    pauseMs: 200,
    giveUpAt: clock.now() + 60_000,
    shouldRetry: () => true,
  });
});

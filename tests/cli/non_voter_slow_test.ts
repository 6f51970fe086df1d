import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { SimulatedCluster } from "./simulated_cluster.ts";

const HOME = { environment: { HOME: "/person" } };
const PARROT = ["--plain", "--", "parrot"];

function programs(...names: string[]): string {
  const program = { command: ["parrot"], protocol: "plain" };
  return JSON.stringify({ programs: Object.fromEntries(names.map((name) => [name, program])) });
}

Deno.test("an admin operates a machine without a vote, and the token never reaches it", async () => {
  const cluster = await SimulatedCluster.of("secured");
  cluster.files.set("/services.json", programs("one"));
  await cluster.add(4, "join", "--services", "/services.json");
  const admin = cluster.files.get("/data1/admin.token")!.trim();
  // Commands connect one at a time here, so each welcome answers the latest hello.
  let helloHadToken = false;
  const welcomed: boolean[] = [];
  cluster.world.onMessage = (from, message) => {
    if (message.type === "hello") helloHadToken = message["token"] !== undefined;
    if (message.type === "welcome" && from.number === 4) welcomed.push(helloHadToken);
  };
  assertEquals((await cluster.json(4, "status")).name, "node4");
  assertMatch(await cluster.ok(4, "health", "--wait"), /^healthy: node4/);
  cluster.files.set("/services.json", programs("one", "two"));
  assertEquals((await cluster.json(4, "reload", "--config")).added, ["two"]);
  await cluster.ok(4, "kv", "put", "color", "blue");
  assert(welcomed.length > 0 && !welcomed.includes(true));
  const { members } = await cluster.json(1, "status", "--cluster");
  assertEquals(members.map(({ error }: { error: unknown }) => error), [null, null, null, null]);

  const client = await cluster.ok(1, "token", "create", "--role", "client");
  const refused: [string[], string, string][] = [
    [["leave", "-e", "10.0.0.4"], client, "FORBIDDEN"],
    [["leave", "-e", "10.0.0.4"], admin.replace(/-a\w{10}-/, "-a0000000000-"), "TOKEN_INVALID"],
    [["leave", "-e", "10.0.0.4"], admin.replace(/\w{40}$/, "0".repeat(40)), "TOKEN_INVALID"],
  ];
  for (const [args, token, code] of refused) {
    const { err } = await cluster.run([...args, "--token", token, "--json"]);
    assertEquals(JSON.parse(err).code, code, args.join(" "));
  }
  assertEquals((await cluster.json(4, "leave")).name, "node4");
  assertEquals((await cluster.until(cluster.nodes.get(4)!.done)).code, 0);
  await cluster.ok(1, "health", "--may-fail", "1");
});

Deno.test("serve joins from another host, and restarts with --data while its seed is down", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const token = await cluster.ok(1, "token", "create", "--join");
  const serve = ["serve", "greet", "-e", "10.0.0.1", "--token", token, "--data", "/greet"];
  for (const ending of ["signal", "crash", "signal"]) {
    const serving = cluster.start(4, [...serve, ...PARROT]);
    await cluster.until(serving.line(/^ready /));
    await cluster.pass(2_000);
    assertEquals(await cluster.ok(2, "call", "greet", "7"), "7");
    if (ending === "signal") {
      serving.signal("SIGTERM");
      await cluster.until(serving.done);
    }
    serving.process.kill();
    cluster.kill(1);
  }
});

Deno.test("a login is used for every member of its cluster, and by serve", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.run(["login", "-e", "10.0.0.1", ...cluster.access], HOME);
  await cluster.add(4, "join");
  for (const machine of [2, 4]) {
    const { out, err } = await cluster.run(["health", "-e", `10.0.0.${machine}`], HOME);
    assertStringIncludes(out + err, `healthy: node${machine} (`);
    // It is still down when the command begins.
    await cluster.stop(machine);
    const waiting = cluster.start(9, ["health", "--wait", "-e", `10.0.0.${machine}`], HOME);
    await cluster.pass(500);
    await cluster.boot(machine);
    const waited = await cluster.until(waiting.done);
    assertEquals(waited.code, 0, waited.err);
  }
  await cluster.until(cluster.start(5, ["serve", "greet", ...PARROT], HOME).line(/^ready /));
  await cluster.pass(1_000);
  assertEquals(await cluster.ok(2, "call", "greet", "7"), "7");

  const client = await cluster.ok(1, "token", "create", "--role", "client");
  await cluster.run(["login", "-e", "10.0.0.1", "--token", client], HOME);
  const { code, err } = await cluster.run(["serve", "greet", ...PARROT], HOME);
  assertEquals(code, 4);
  assertStringIncludes(err, "token create --join");
});

Deno.test("without a quorum, a restarted secured node names the machines to start", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.add(4, "join");
  const client = await cluster.ok(1, "token", "create", "--role", "client");
  for (const machine of [1, 2, 3, 4]) await cluster.stop(machine);
  for (const machine of [4, 3]) {
    await cluster.boot(machine);
    for (const token of [client, "@/data1/admin.token"]) {
      cluster.access = ["--token", token];
      const { code, message } = JSON.parse(
        (await cluster.ask(machine, "kv", "get", "a", "--json")).err,
      );
      assertEquals(code, "NO_QUORUM", message);
      assertMatch(message, /node1.*node2|node2.*node1/);
    }
  }
});

Deno.test("after a login, leave and reload --config never mean another machine's node", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.run(["login", "-e", "10.0.0.1", ...cluster.access], HOME);
  for (const command of [["leave"], ["reload", "--config"]]) {
    const { code, out, err } = await cluster.run(command, HOME);
    assertEquals([code, out], [2, ""]);
    assertStringIncludes(err, "--clusterip");
  }
  await cluster.ok(1, "health", "--may-fail", "1");
});

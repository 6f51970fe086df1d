/** `muster logs` on a simulated, secured cluster. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { DAEMON, DeployWorld } from "../apps/deploy_world.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import type { ScriptWorld } from "../../support/simulation/mod.ts";

const FLAGS = ["--deploys", "--app-log-size", "1M"];

/** Deploys `shop/a` and `shop/b` to a voter and a `--join` machine. The result makes one print. */
async function deploy(world: DeployWorld): Promise<(who: string, text: string) => Promise<void>> {
  const workers = new Map<string, ScriptWorld>();
  const { machines, machines: { scriptsOf } } = world;
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    talk(worker) {
      workers.set(`${worker.start.command[1]}@${process.number}`, worker);
      return { line() {}, inputEnded() {} };
    },
  });
  await world.found(1, FLAGS);
  await world.add(2, "--join", FLAGS);
  await machines.pass(2_000);
  const [a, b] = ["a", "b"].map((name) => ({ ...DAEMON, command: ["talk", name] }));
  world.write({ version: "v1" }, { programs: { a, b } });
  await world.succeed("deploy", "/shop", "--approve", "node2");
  return (who, text) => {
    for (const line of text.split("\n")) workers.get(who)!.say(line);
    return machines.pass(300);
  };
}

function withoutTimes(out: string): string[] {
  return out.match(/(?<=^\S+ )shop\/.*/gm) ?? [];
}

Deno.test("colors, tabs and CRLF are legible, and --grep finds what is shown", async () => {
  using world = new DeployWorld();
  const say = await deploy(world);
  await say("a@1", "\x1b[36mGET\x1b[0m /up\t200\r\n\x1b[36mPUT\x1b[0m /up\nGET /up");
  const logs = (...args: string[]) => world.succeed("logs", "shop", ...args);
  const found = ["shop/a#1@node1 GET /up\t200", "shop/a#1@node1 GET /up"];
  assertEquals(withoutTimes(await logs("--grep", "GET /up")), found);
  assertEquals(withoutTimes(await logs("--grep", "get /UP", "-i")), found);
  assertEquals(withoutTimes(await logs("--grep", "36")), []);
  assertEquals(JSON.parse(await logs("--grep", "PUT", "--json")).text, "\x1b[36mPUT\x1b[0m /up");
  await world.machines.until(world.nodes.get(1)!.line(/shop\/a#1 GET \/up\t200$/));
});

Deno.test("logs are merged by time, stay text, need operate, and outlast a reboot and an undeploy", async () => {
  using world = new DeployWorld();
  const say = await deploy(world);
  const logs = async (...args: string[]) => withoutTimes(await world.succeed("logs", ...args));
  await say("a@2", "Error one");
  await world.machines.pass(10_000);
  await say("b@1", "error two");
  await say("a@2", "Error \x1b]0;x\x07\x9b\u202e");
  const all = [
    "shop/a#1@node2 Error one",
    "shop/b#1@node1 error two",
    "shop/a#1@node2 Error \\x1b]0;x\\x07\\x9b\\u{202e}",
  ];
  assertEquals(await logs("shop", "-n", "3"), all);
  assertEquals(await logs("shop", "--since", "8s"), all.slice(1));
  assertEquals(await logs("shop", "--until", "8s", "--grep", "Error"), [all[0]]);
  assertEquals(await logs("b#1", "-n", "1", "--node", "node1"), ["shop/b#1 error two"]);
  assertMatch(await world.succeed("logs", "shop", "--json"), /^[ -~\n]+$/);
  assertMatch(await world.succeed("logs", "shop/migrate"), /migrate of v1 ran/);
  assertMatch((await world.run("logs", "shop/c")).err, /is not running and has no log/);

  for (const rights of [["see", "call"], ["see", "operate"]]) {
    await world.succeed("role", "reader", ...rights);
    const [token] = (await world.succeed("token", "create", "--role", "reader")).match(
      /muster-1\S+/,
    )!;
    for (const name of ["shop/", "a"]) {
      const { code, out, err } = await world.run("logs", name, "--token", token);
      const may = rights.includes("operate");
      assertEquals([code === 0, out !== "", /operate/.test(err)], [may, may, !may], err);
    }
  }

  await world.succeed("undeploy", "shop");
  for (const machine of [1, 2]) world.process(machine).kill();
  for (const machine of [1, 2]) await world.boot(machine);
  await world.machines.pass(3_000);
  assertEquals(await logs("shop", "--grep", "ERROR", "-i"), all);
});

Deno.test("a silent member is named, and is waited for only once", async () => {
  using world = new DeployWorld();
  const say = await deploy(world);
  await say("a@1", "here");
  world.process(2).pause();
  for (const [name, expected] of [["a", 0], ["shop", 1]] as const) {
    const { code, out, err } = await world.run("logs", name, "-n", "1", "--timeout", "3s");
    assertEquals([code, withoutTimes(out)], [expected, ["shop/a#1@node1 here"]]);
    assertMatch(err, /^node2 did not answer[^\n]*$/);
  }
});

Deno.test("a member that is down fails a search until it is removed", async () => {
  using world = new DeployWorld();
  await deploy(world);
  world.process(2).kill();
  await world.machines.pass(40_000);
  assertEquals((await world.run("logs", "shop")).code, 1);
  const { code, err } = await world.run("logs", "shop", "--follow", "--timeout", "5s");
  assertEquals([code, err.match(/node2 did not answer/g)?.length], [0, 1]);
  await world.succeed("remove", "node2");
  await world.succeed("logs", "shop");
});

Deno.test("--follow prints each line once, across a cut and a restart", async () => {
  using world = new DeployWorld();
  const say = await deploy(world);
  const { machines } = world;
  const { cuts } = machines.world;
  await say("a@2", "line 1");
  const follower = world.start(["logs", "shop", "--grep", "line", "-f"], DESK + 1);
  const prints = (text: RegExp) => machines.until(follower.line(text));
  await prints(/line 1/);
  cuts.partition([[1], [2]]);
  await say("a@2", "line 3");
  await say("b@1", "other\nline 2");
  await machines.pass(20_000);
  cuts.heal();
  await prints(/line 3/);
  world.process(2).kill();
  await world.boot(2);
  await machines.pass(3_000);
  await say("a@2", "line 4");
  await prints(/line 4/);
  follower.signal();
  const { code, out, err } = await machines.until(follower.done);
  assertEquals([code, out.match(/(?<=line )\d/g)?.join("")], [0, "1234"]);
  assertMatch(err, /node2 did not answer/);
});

Deno.test("a running program's last lines outlast a noisy one in its application", async () => {
  using world = new DeployWorld();
  const say = await deploy(world);
  await say("a@1", "quiet");
  await say("b@1", `${"x".repeat(8_000)}\n`.repeat(200));
  assert(!(await world.succeed("logs", "shop", "--grep", "quiet")).includes("quiet"));
  for (const count of ["1", "20"]) {
    assertMatch(await world.succeed("logs", "a", "-n", count), /quiet$/);
  }
});

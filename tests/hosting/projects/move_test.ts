/** A server replaces a project's database, on a simulated cluster whose clients write all along. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { endPause, pauseApps } from "../../../lib/hosting/projects/master/pauses.ts";
import { Backups } from "../../../lib/hosting/backups/mod.ts";
import { Agent } from "../../../lib/hosting/apps/agent/agent.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import { assertRun, inject } from "../apps/deploy_world.ts";
import { MOVE, move, MoveWorld } from "./move_world.ts";
import { inOrder, type Plan } from "./project_world.ts";

Deno.test("a move keeps every row, and only an admin's two commands lead back", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  await world.writesTo("old");
  assertRun(await world.move("redirect"), 1, "may have changed since its data was copied");
  assertRun(await world.move(), 0, "Pausing shop-web", "pg-shop-db now serves");
  await world.writesTo("server");
  await world.runs("2:pg-shop-db");

  world.onCopy = () => assert(false, "The server was overwritten");
  assertRun(await world.move(), 0);
  assertRun(await world.deployApp("shop-db"), 1, "muster postgres detach pg-shop-db");
  assertRun(await world.run("rollback", "shop-db"), 1, "muster postgres detach pg-shop-db");
  assertRun(await world.run("releases", "shop-db"), 1, "pg-shop-db has replaced it");
  assertEquals((await world.succeed("status")).includes(" shop-db"), false);

  const advice = "run muster volume delete pg-shop-db/data, and then muster undeploy --project";
  const warning = "pg-shop-db may also hold the databases of applications that you have linked";
  assertRun(await world.run("undeploy", "--project", "shop"), 0, advice, warning);
  assertRun(await world.deployApp("shop-db"), 1, "lacks all data written since");
  await world.deployAll(["pg-shop-db", "shop-web"]);
  await world.writesTo("server");

  assertRun(await world.run("postgres", "detach", "shop-web"), 1, "has replaced no service");
  assertRun(await world.run("postgres", "detach", "pg-shop-db"), 1, "still runs");
  await world.succeed("undeploy", "pg-shop-db");
  await world.succeed("postgres", "detach", "pg-shop-db");
  // Until the old program runs again, a change of mind returns to the server's data.
  await world.deployAll(["pg-shop-db"]);
  assertRun(await world.move("redirect"), 0);
  await world.succeed("undeploy", "pg-shop-db");
  await world.succeed("postgres", "detach", "pg-shop-db");
  await world.deployAll(["shop-db", "pg-shop-db"]);
  assertEquals(world.savedState(1).redirects, undefined);
  assertRun(await world.move(), 1, "pg-shop-db still has the data from before it was detached");
});

Deno.test("a new project gets the redirect without a move, until a purge", async () => {
  using world = await MoveWorld.start();
  assertRun(await world.move("redirect"), 1, 'No application "pg-shop-db"');
  await world.deployAll(["pg-shop-db"]);
  assertRun(await world.move("redirect"), 0);
  await world.deployAll(["shop-web"]);
  await world.writesTo("server");
  assertRun(
    await world.deployApp("shop-db", { project: "blog" }),
    1,
    "belongs to the project shop",
  );
  await world.succeed("undeploy", "--project", "shop", "--purge", "--yes");
  await world.deployAll(["shop-db"]);

  await world.succeed("undeploy", "shop-db");
  assertRun(await world.move("redirect"), 1, "it does not run, so its data cannot be moved");
  await world.deployAll(["shop-db"]);
  world.process(2).kill();
  await world.machines.pass(20_000);
  assertRun(await world.move(), 1, "cannot be stopped on node2");
});

function copyStage(world: MoveWorld, wanted: string): Promise<void> {
  return new Promise((done) => world.onCopy = (stage) => stage === wanted && done());
}

Deno.test("a move ends by itself after a kill of the command and the master at each step", async () => {
  for (let version = 0;; version++) {
    using world = await MoveWorld.start();
    await world.deployAll();
    const master = await world.killAt(version, move);
    if (master === undefined) return assert(version > 6);
    await world.machines.pass(version % 2 === 0 ? 10_000 : 40_000);
    await world.boot(master);
    assertEquals(await world.ended(), "done done");
    await world.writesTo("server");
  }
});

Deno.test("the clients return to the old database if the master is lost for good", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  const command = world.startOperation(move);
  await world.machines.until(copyStage(world, "begun"));
  command.process.kill();
  world.process(1).kill();
  await world.machines.pass(30_000);
  await world.writesTo("old", [2, 3]);
  assertEquals(await world.ended(), "failed pending");
  await world.writesTo("old", [2, 3]);
});

Deno.test("a master that stalls during the copy commits nothing", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  world.startOperation(move);
  await world.machines.until(copyStage(world, "begun").then(() => world.process(1).pause()));
  await world.machines.pass(30_000);
  await world.writesTo("old", [2, 3]);
  world.process(1).resume();
  assertEquals(await world.ended(), "done done");
  await world.writesTo("server");
});

Deno.test("a canceled move returns the clients to the old database at once", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  world.startOperation(move);
  await world.machines.until(copyStage(world, "begun"));
  assertRun(
    await world.run("deploy", "--project", "shop", "--cancel"),
    0,
    "the deploy is canceled",
  );
  await world.writesTo("old");
});

Deno.test("a client with a new release starts once after a move", async () => {
  const moveAndDeploy: Plan = async (upload) => (
    { kind: "deploy", steps: inOrder(MOVE, ["shop-web", await upload("shop-web")]) }
  );
  using world = await MoveWorld.start();
  await world.deployAll();
  world.writeFile("shop-web", "new", { migrate: ["migrate"] });
  world.writerStarts.length = 0;
  assertRun(await world.operate(moveAndDeploy), 0, "shop-web: Release 2 is live");
  await world.writesTo("server");
  assertEquals(world.writerStarts, ["new", "new", "new"]);
});

Deno.test("a client whose new release fails after a move returns to its old one", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  const failing = { version: "new", fails: { app: [1, 2, 3] } };
  world.writeApp("shop-web", failing);
  const run = await world.operate(async (upload) => (
    { kind: "deploy", steps: inOrder(MOVE, ["shop-web", await upload("shop-web")]) }
  ));
  assertRun(run, 1, "app of new broke");
  await world.writesTo("server");
});

Deno.test("a member that is cut off during the switch stays paused, even after a reboot", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  await world.succeed("stop", "shop-web/app", "--node", "node2");
  const { cuts } = world.machines.world;
  // It has the old database, which goes on running there.
  world.onCopy = () => cuts.partition([[3], [1, 2, DESK, DESK + 1]]);
  assertRun(await world.move(), 0);
  await world.writesTo("server", [1]);
  world.process(3).kill();
  await world.boot(3);
  await world.machines.pass(30_000);
  await world.writesTo("server", [1]);
  cuts.heal();
  await world.writesTo("server", [1, 3]);
  await world.runs("2:pg-shop-db");
});

Deno.test("a failed copy, or a pause with a gap, leaves the clients on the old database", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  world.onCopy = () => Promise.reject(new Error("The tables differ"));
  assertRun(await world.move(), 1, "The tables differ");
  const { out, err } = await world.run("rollback", "--project", "shop", "--dry-run");
  assertMatch(out + err, /The last deploy failed at .*: The tables differ/);
  await world.writesTo("old");
  world.onCopy = async (stage, session) => {
    if (stage === "ended") await pauseApps(session, ["shop-web"]);
    else await endPause((await session.dependencies.apps.onMaster()).driver, "shop", "shop-web");
  };
  assertRun(await world.move(), 1, "may have changed since its data was copied");
  await world.writesTo("old");
});

Deno.test("a move waits for the old database's commands, and refuses new ones", async () => {
  // Simulated commands have no standard streams, so this asks the agents as `muster exec` does.
  const agents: Agent[] = [];
  using _agents = inject(Agent.prototype, "start", (start) =>
    function (this: Agent, saved) {
      agents.push(this);
      start.call(this, saved);
    });
  using world = await MoveWorld.start();
  await world.deployAll();
  const exec = () => agents[2]!.command("shop-db", {}, new AbortController().signal);
  const session = await world.machines.until(exec());
  const command = world.startOperation(move);
  await world.machines.pass(20_000);
  // The site stays up meanwhile.
  await world.writesTo("old");
  const copied = copyStage(world, "begun");
  session[Symbol.dispose]();
  await world.machines.until(copied);
  await world.runs("2:pg-shop-db 3:shop-db");
  await assertRejects(exec, Error, "it is paused");
  assertThrows(() => agents[0]!.relaysOf("shop-db", false), Error, "it is paused");
  assertRun(await world.machines.until(command.done), 0);
  await world.writesTo("server");
});

Deno.test("a project's token can neither set nor end a redirect, and keeps its logs", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  await world.succeed("role", "ci", "deploy:shop-*");
  const token = ["--token", (await world.succeed("token", "create", "--role", "ci")).trim()];
  assertRun(await world.move("move", ...token), 4);
  assertRun(await world.move(), 0);
  assertRun(await world.run("postgres", "detach", "pg-shop-db", ...token), 4);
  assertRun(await world.run("maintenance", "pg-shop-db", ...token), 4);
  assertRun(await world.deployApp("shop-db", {}, ...token), 1, "pg-shop-db replaced shop-db");
  assertRun(await world.run("logs", "--project", "shop", ...token), 0, "pg-shop-db are missing");
});

Deno.test("a restored cluster keeps the redirect", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  assertRun(await world.move(), 0);
  await world.succeed("backup", "/backup");
  for (const machine of [1, 2, 3]) world.process(machine).kill();
  world.nodes.clear();
  assertRun(await world.machines.run(["restore", "/backup", "--data", "/data4"]), 0);
  await world.found(4, ["--deploys", "--isolate"]);
  await world.until(() => world.savedState(4).redirects !== undefined, () => "no redirect");
  assertRun(await world.deployApp("shop-db"), 1, "pg-shop-db replaced shop-db");
});

Deno.test("a move does not end the pause of an interrupted restore", async () => {
  using world = await MoveWorld.start();
  await world.deployAll();
  using _backups = inject(Backups.prototype, "perform", () => async (_, __, { beforeReplace }) => {
    await beforeReplace?.();
    throw new Error("The disk is full");
  });
  const restore = { backup: "abc-1", backedUpAt: 1, apps: ["shop-web"] };
  const steps = inOrder(["shop-web", { type: "restore-volume", name: "data", member: "node1" }]);
  assertRun(
    await world.operate(() => ({ kind: "restore", restore, steps })),
    1,
    "The disk is full",
  );
  await world.run("volume", "restore", "--project", "shop", "--backup", "abc-2", "--yes");
  assertRun(await world.move(), 1, "paused until the restore");
  assertEquals(JSON.parse(await world.succeed("releases", "shop-web", "--json")).isPaused, true);
});

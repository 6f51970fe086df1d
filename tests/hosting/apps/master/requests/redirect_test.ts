/** A server replaces a project's database, on a simulated cluster whose clients write all along. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { ClusterError, OUTCOME_UNKNOWN } from "../../../../../lib/base/core/mod.ts";
import { pauseApps, unpauseApp } from "../../../../../lib/cli/commands/apps/mod.ts";
import { Agent } from "../../../../../lib/hosting/apps/agent/agent.ts";
import { DESK, type MachineProgram } from "../../../../cli/simulated_machines.ts";
import { assertRun, inject } from "../../deploy_world.ts";
import { RedirectWorld } from "./redirect_world.ts";

Deno.test("a move keeps every row, and only an admin's two commands lead back", async () => {
  using world = await RedirectWorld.start();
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
  using world = await RedirectWorld.start();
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

/** The moments of a move, each as a way to call `fail` then. */
const STEPS: Record<string, (world: RedirectWorld, move: MachineProgram) => Promise<unknown>> = {
  pause: (_, move) => move.line(/Pausing/),
  stop: (world, move) => move.line(/Pausing/).then(() => after(world, 300)),
  copy: (world) => copyStage(world, "begun"),
  commit: (world) => copyStage(world, "ended"),
  start: (_, move) => move.line(/now serves/),
};

function after(world: RedirectWorld, delayMs: number): Promise<void> {
  return new Promise((done) => world.process(1).clock.setTimer(delayMs, done));
}

function copyStage(world: RedirectWorld, wanted: string): Promise<void> {
  return new Promise((done) => world.onCopy = (stage) => stage === wanted && done());
}

for (const victim of ["command", "master", "both"] as const) {
  Deno.test(`one database has every row after a kill at each step: ${victim}`, async () => {
    for (const [step, reached] of Object.entries(STEPS)) {
      using world = await RedirectWorld.start();
      await world.deployAll();
      const master = await world.master();
      const move = world.startMove();
      await world.machines.until(
        reached(world, move).then(() => {
          if (victim !== "master") move.process.kill();
          if (victim !== "command") world.process(master).kill();
        }),
      );
      if (victim !== "command") {
        await world.machines.pass(10_000);
        await world.boot(master);
      }
      if (victim === "master") await world.machines.until(move.done);
      await world.machines.pass(20_000);
      const isRedirected = await world.isRedirected();
      await world.writesTo(isRedirected ? "server" : "old");
      if (victim !== "master" && step !== "commit") assertEquals(isRedirected, step === "start");
      assertRun(await world.move(), 0);
      await world.writesTo("server");
    }
  });
}

Deno.test("a command that stalls until its pause has lapsed cannot commit", async () => {
  using world = await RedirectWorld.start();
  await world.deployAll();
  const move = world.startMove();
  await world.machines.until(copyStage(world, "begun").then(() => move.process.pause()));
  await world.writesTo("old");
  move.process.resume();
  assertEquals((await world.machines.until(move.done)).code === 0, false);
  await world.writesTo("old");
});

Deno.test("a member that is cut off during the switch stays paused, even after a reboot", async () => {
  using world = await RedirectWorld.start();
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
  using world = await RedirectWorld.start();
  await world.deployAll();
  world.onCopy = () => Promise.reject(new Error("The tables differ"));
  assertRun(await world.move(), 1, "The tables differ");
  await world.writesTo("old");
  world.onCopy = () => Promise.reject(new ClusterError("UNAVAILABLE", "Gone", OUTCOME_UNKNOWN));
  const { out, err } = await world.move();
  assertMatch(out, /If this is interrupted, shop-db keeps serving/);
  assertEquals(err.trim(), "muster: The copy was interrupted, and shop-db keeps serving: Gone");
  world.onCopy = async (stage, session) => {
    if (stage === "ended") await pauseApps(session, ["shop-web"]);
    else await unpauseApp(session, "shop-web");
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
  using world = await RedirectWorld.start();
  await world.deployAll();
  const exec = () => agents[2]!.command("shop-db", {}, new AbortController().signal);
  const session = await world.machines.until(exec());
  const move = world.startMove();
  await world.machines.pass(20_000);
  // The site stays up meanwhile.
  await world.writesTo("old");
  const copied = copyStage(world, "ended").then(() => move.process.pause());
  session[Symbol.dispose]();
  await world.machines.until(copied);
  await world.runs("2:pg-shop-db 3:shop-db");
  await assertRejects(exec, Error, "it is paused");
  assertThrows(() => agents[0]!.relaysOf("shop-db", false), Error, "it is paused");
  move.process.resume();
  assertRun(await world.machines.until(move.done), 0);
  await world.writesTo("server");
});

Deno.test("a project's token can neither set nor end a redirect, and keeps its logs", async () => {
  using world = await RedirectWorld.start();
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
  using world = await RedirectWorld.start();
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
  using world = await RedirectWorld.start();
  await world.deployAll();
  const ask = async (request: object) =>
    JSON.parse(await world.succeed("call", "node1", "muster.apps", JSON.stringify(request)));
  const { held: { lease } } = await ask({ op: "lock-project", project: "shop" });
  const restore = { backup: "abc-1", done: [] };
  await ask({ op: "pause", app: "shop-web", lock: { project: "shop", lease }, restore });
  assertRun(await world.move(), 1, "paused until the restore");
  assertEquals((await ask({ op: "show", app: "shop-web" })).isPaused, true);
});

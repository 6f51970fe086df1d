import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { sleep } from "../../../../lib/base/core/mod.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { DAEMON, DeployWorld } from "../deploy_world.ts";

const ACCEPTS = ["--deploys"];

function ending({ code, out }: Run): [number, string | undefined] {
  return [code, out.split("\n").at(-1)];
}

Deno.test("the commands show what changes, and end by saying which release is live", async (t) => {
  // Commands connect to the first member, which accepts no deploys.
  using world = await DeployWorld.of([[], ACCEPTS, ACCEPTS]);
  const desk = world.machines.fileSystem();
  desk.put("/shop/old.txt", "old");

  await t.step("a deploy prints each member's progress", async () => {
    const run = await world.deploy({ version: "v1" }, {}, "--message", "First\n\nThe body");
    assertMatch(
      run.out,
      /^shop: 2 files, \d+B\nIf any .*\nUploaded \d+B to node2\n/,
    );
    assertMatch(run.out, /node2: switching\n(.*\n)* {2}node3: switched\n/);
    assertEquals(ending(run), [0, "shop: release 1 is live"]);
    assertMatch(
      await world.succeed("releases", "shop"),
      /1 +live .* ada \(token a\w{10}\) .* First\n/,
    );
    assertMatch(await world.succeed("releases"), /\nshop +1 .* 2 of 2 /);
  });

  await t.step("a dry run lists the differences, and writes nothing", async () => {
    await desk.remove("/shop/old.txt");
    desk.put("/shop/new.txt", "new");
    const state = () => [world.record?.version, [...world.machines.fileSystem(2).inodes.keys()]];
    await world.machines.pass(2_000);
    const before = state();
    const file = {
      programs: { app: { ...DAEMON, workers: 2 } },
      queues: { mail: {} },
      schedules: { digest: { queue: "mail", everyMs: 60_000 } },
    };
    const run = await world.deploy({ version: "v1" }, file, "--dry-run");
    assertEquals(
      run.out.split("\n").filter((line) => /^ {2}[-+~] /.test(line)).join(""),
      [
        ...["+ new.txt", "- old.txt", "~ app", "+ mail", "+ digest"],
      ].map((change) => `  ${change}`).join(""),
    );
    assertEquals(ending(run), [0, "shop: dry run, nothing was deployed; release 1 is live"]);
    const { plan } = JSON.parse(await world.succeed("deploy", "/shop", "--dry-run", "--json"));
    assertEquals([plan.files.added, state()], [["new.txt"], before]);
  });

  await t.step("a deploy names a few of the files that it leaves out by default", async () => {
    for (const name of "abcdefghi") desk.put(`/shop/${name}/.env`, "");
    desk.put("/shop/prod.env", "");
    assertMatch(
      await world.succeed("deploy", "/shop", "--dry-run"),
      /^Left out by default: prod\.env, a\/\.env, .* g\/\.env and 2 more; .* \.musterignore\n/,
    );
    const { leftOut } = JSON.parse(await world.succeed("deploy", "/shop", "--dry-run", "--json"));
    assertEquals([leftOut.count, leftOut.paths.at(-1)], [10, "i/.env"]);
  });

  await t.step(
    "a deploy warns when a git-ignored path leaves the release or enters it",
    async () => {
      const plan = () => world.succeed("deploy", "/shop", "--dry-run");
      const setRules = (text: string) => {
        desk.put("/shop/.musterignore", text);
        world.machines.files.set("/shop/.musterignore", text);
      };
      desk.put("/shop/dump.sql", "");
      desk.put("/shop/.gitignore", "plan\n*.sql");
      const out = await plan();
      assertMatch(out, /^Note: \.gitignore leaves out dump\.sql, plan;/m);
      assertMatch(
        out,
        /^Warning: Unlike in the live .* leaves out plan; .* !\/plan to \.musterig/m,
      );
      setRules("!/plan");
      assert(!/Warning: Unlike|\+ dump/.test(await plan()));
      setRules("*.log");
      assertMatch(await plan(), /^Warning: \.musterignore replaces .* adds dump\.sql;/m);
      for (const name of [".gitignore", ".musterignore"]) await desk.remove(`/shop/${name}`);
    },
  );

  await t.step("only an admin may upload, and a link that leaves is refused", async () => {
    const token = await world.succeed("token", "create", "--role", "operator");
    const upload = { op: "upload", app: "shop", files: { id: "0".repeat(64), count: 0, bytes: 0 } };
    const call = ["call", "node2", "muster.files", JSON.stringify(upload), "--stream"];
    assertStringIncludes((await world.run(...call, "--token", token)).err, "deploy shop");
    await desk.createLink("/shop/out", "../secret");
    const run = await world.deploy({ version: "v2" });
    assertStringIncludes(run.err, '"out" is a link to "../secret", which leaves the release');
    assertEquals(ending(run), [1, "shop: nothing has changed; release 1 is live"]);
    await desk.remove("/shop/out");
  });

  await t.step("a failure shows the output, also as JSON", async () => {
    const behaviour = { version: "v2", fails: { install: [3] } };
    const run = await world.deploy(behaviour);
    assertMatch(run.err, /install failed on node3.*\n {2}install of v2 broke/);
    assertEquals(ending(run), [1, "shop: the deploy of release 2 failed; release 1 is live"]);
    const { code, out, err } = await world.deploy(behaviour, {}, "--json");
    assertEquals([code, JSON.parse(out).live, JSON.parse(err).code], [1, 1, "ROLLOUT_FAILED"]);
  });

  await t.step("Ctrl-C leaves the rollout running, and says so", async () => {
    world.write({ version: "v4" });
    const command = world.start(["deploy", "/shop"]);
    await world.machines.until(command.line(/installing/));
    command.signal();
    const [code, line = ""] = ending(await world.machines.until(command.done));
    assertEquals(code, 130);
    assertMatch(line, /the rollout goes on .* release 1 is live$/);
    await world.until(() => world.record?.live?.release === 4, () => "release 4 is not live");
  });

  await t.step("rollback and undeploy", async () => {
    assertEquals(ending(await world.run("rollback", "shop", "2"))[0], 1);
    assertEquals(ending(await world.run("rollback", "shop")), [0, "shop: release 1 is live"]);
    const { out } = await world.deploy({ version: "v5", fails: { app: [3] } });
    assertMatch(out, /node3: failed: .*\nThe rollout has failed; reverting\n {2}node2: reverting/);
    const undeployed = await world.run("undeploy", "shop");
    assertEquals(ending(undeployed), [0, "shop: undeployed; no release is live"]);
    assert(!undeployed.out.includes("Declaring"), undeployed.out);
  });
});

Deno.test("an upload moves on from a member that goes silent, whether or not it is connected to it", async () => {
  for (const first of [ACCEPTS, []]) {
    using world = await DeployWorld.of([first, ACCEPTS, ACCEPTS, ACCEPTS]);
    const target = first === ACCEPTS ? 1 : 2;
    world.write({ version: "v1" });
    world.machines.fileSystem().put("/shop/large", "x".repeat(600_000));
    let chunks = 0;
    world.machines.world.onMessage = (_from, { type }) => {
      if (type === "input" && ++chunks === 8) world.process(target).silence();
    };
    const run = await world.run("deploy", "/shop");
    assertStringIncludes(run.out, `The upload to node${target} failed, trying again`);
    assertEquals(ending(run), [0, "shop: release 1 is live"], run.err);
    assert(world.running.includes("4:v1"));
  }
});

Deno.test("simultaneous deploys wait for their turn to upload, however long it takes", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const desk = world.machines.fileSystem();
  const read = desk.read.bind(desk);
  const { clock } = world.process(1);
  const hashed = new Set<string>();
  // The second read of a file is its upload, which outlasts the limits on silence.
  desk.read = async function* (path) {
    const isUpload = path.endsWith("/large") && hashed.has(path);
    hashed.add(path);
    for await (const bytes of read(path)) {
      for (let at = 0; at < bytes.length; at += 50_000) {
        if (isUpload) await sleep(clock, 6_500);
        yield bytes.subarray(at, at + 50_000);
      }
    }
  };
  const deploys = [..."abcdefgh"].map((name) => {
    world.write({ version: "v1" }, { name }, `/${name}`);
    desk.put(`/${name}/large`, name.repeat(300_000));
    return world.start(["deploy", `/${name}`]).done;
  });
  for (const { code, out, err } of await world.machines.until(Promise.all(deploys))) {
    assertEquals([code, out.includes("trying again")], [0, false], err);
  }
});

Deno.test("a deploy is followed to its end after the loss of its member and of the master", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS, ACCEPTS]);
  assertEquals(await world.master(), 1);
  world.write({ version: "v1" });
  const command = world.start(["deploy", "/shop"]);
  await world.machines.until(command.line(/switching/));
  world.process(1).silence();
  const run = await world.machines.until(command.done);
  assertEquals(ending(run), [0, "shop: release 1 is live"], run.err);
});

Deno.test("neither a program nor a --join machine may upload or list files", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS]);
  const files = { id: "0".repeat(64), count: 0, bytes: 0 };
  const programs = Object.fromEntries(["upload", "list"].map((op) => {
    const body = { op, app: "shop", files };
    const call = { service: "muster.files", node: "node1", body, stream: true };
    return [op, { command: ["caller", JSON.stringify(call)] }];
  }));
  assertEquals((await world.deploy({ version: "v1" }, { programs })).code, 0);
  world.machines.files.set("/local.json", JSON.stringify({ programs }));
  await world.add(3, "--join", ["--services", "/local.json"]);
  await world.until(() => world.answers.length >= 6, () => world.answers.join("\n"));
  assertEquals(world.answers.filter((answer) => !answer.includes("FORBIDDEN")), []);
});

/** Projects on a simulated cluster: who owns a name, and secrets that wait for a deploy. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import type {
  DeployPlan,
  ProjectView,
  VolumeList,
} from "../../../../../lib/hosting/apps/protocol/mod.ts";
import {
  REPLACED_KEPT_MS,
  SECRETS,
  SECRETS_BYTES,
} from "../../../../../lib/hosting/secrets/limits.ts";
import type { SecretsStaged, SecretView } from "../../../../../lib/hosting/secrets/mod.ts";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { assertRun, DeployWorld } from "../../deploy_world.ts";
import { VolumeWorld } from "../../volumes/volume_world.ts";

const ACCEPTS = ["--deploys", "--isolate"];
const VOLUMES = { files: { path: "var/storage" } };
const V1 = { version: "v1" };

/** Sends the requests that a deploy of the project `mall` makes for its application `shop`. */
class Caller {
  constructor(readonly world: DeployWorld, readonly token = `@/data${world.founder}/admin.token`) {}

  static async with(world: DeployWorld, rule: string): Promise<Caller> {
    const role = rule.replaceAll(/\W/g, "");
    await world.succeed("role", role, rule);
    return new Caller(world, (await world.succeed("token", "create", "--role", role)).trim());
  }

  async call<Reply>(service: string, body: object): Promise<Reply> {
    const { founder, machines } = this.world;
    const words = ["call", `node${founder}`, `muster.${service}`, JSON.stringify(body)];
    const { code, out, err } = await machines.run([
      ...words,
      "--clusterip",
      `10.0.0.${founder}`,
      "--token",
      this.token,
    ]);
    if (code !== 0) throw new Error(err);
    return JSON.parse(out);
  }

  stage(values: object, more: object = {}): Promise<SecretsStaged> {
    return this.call("secrets", { op: "stage", app: "shop", project: "mall", values, ...more });
  }

  compare(values: object, more: object = {}): Promise<SecretsStaged> {
    return this.stage(values, { op: "compare", ...more });
  }

  project(project = "mall"): Promise<ProjectView> {
    return this.call("apps", { op: "project", project });
  }

  /** Plans the file that was written last. */
  plan(assumedSecrets: string[]): Promise<DeployPlan> {
    const application = JSON.parse(`${this.world.machines.files.get("/shop/services.json")}`);
    return this.call("apps", { op: "plan", application, assumedSecrets });
  }

  async secretNames(): Promise<string> {
    const { secrets } = await this.call<{ secrets: SecretView[] }>("secrets", { op: "list" });
    return secrets.map(({ name }) => name).join();
  }
}

async function setSecret(world: DeployWorld, name: string, value: string): Promise<void> {
  const { done } = world.start(["secret", "set", "shop", name], DESK, value);
  assertRun(await world.machines.until(done), 0);
}

Deno.test("a staged value reaches only the next deploy, even under a new master", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS, ACCEPTS]);
  const admin = new Caller(world);
  const file = { project: "mall", secrets: ["A", "B"] };
  world.write(V1, file);
  await assertRejects(() => admin.plan(["A"]), Error, "lacks the secret B");
  assert(!(await admin.plan(["A", "B"])).isCurrent);
  const compared = await admin.compare({ A: "v1", B: "" });
  assertEquals([compared.changed, await admin.secretNames()], [["A", "B"], ""]);
  await admin.stage({ A: "v1", B: "" });
  assertRun(await world.deploy(V1, file), 0);

  assertEquals((await admin.stage({ A: "v2", B: "" })).changed, ["A"]);
  assertMatch(await world.succeed("secret", "list"), / A .*waits for a deploy/);
  await world.reboot(await world.master());
  await world.machines.pass(REPLACED_KEPT_MS + 2_000);
  assertEquals(world.record?.rollouts.length, 1);
  await setSecret(world, "B", "b");
  assertEquals((await admin.stage({ A: "v2", B: "b" })).changed, ["A"]);
  assertRun(await world.deploy({ version: "v2" }, file), 0);
  for (const { version, secrets } of world.started) assertEquals(secrets["A"], version);

  // An edit that fails and is then undone restarts nothing.
  await admin.stage({ A: "wrong" });
  assertRun(await world.deploy({ version: "v2" }, file), 1);
  assert((await admin.plan(["A"])).isCurrent);
  assertEquals((await admin.stage({ A: "v2" })).changed, []);
  assertRun(await world.deploy({ version: "v2" }, file), 0, "is up to date");

  await admin.stage({ A: "v3" });
  await world.succeed("rollback", "shop");
  assertEquals(world.started.at(-1)?.secrets["A"], "v2");
  await setSecret(world, "A", "v3");
  assertEquals(world.started.at(-1)?.secrets["A"], "v3");
});

Deno.test("a deploy token cannot drop a server's staged settings by omitting them", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const admin = new Caller(world);
  assertRun(await world.deploy(V1, { project: "mall" }), 0);
  await admin.stage({ ABANDONED: "x", REPLICATED_SERVER: "{}", REPLICATED_WANTED: "{}" });
  await (await Caller.with(world, "deploy:shop")).stage({});
  assertEquals(await admin.secretNames(), "REPLICATED_SERVER,REPLICATED_WANTED");
  await admin.stage({});
  assertEquals(await admin.secretNames(), "");
});

Deno.test("staged secrets are bounded, and go with the last release that names them", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const admin = new Caller(world);
  await setSecret(world, "OWN", "x");
  await admin.stage({ ABANDONED: "x" });
  for (const name of ["A", "B"]) {
    await admin.stage({ [name]: "x" });
    assertRun(await world.deploy(V1, { project: "mall", secrets: [name] }), 0);
  }
  await admin.stage({ B: "x" });
  assertEquals(await admin.secretNames(), "A,B,OWN");
  await admin.call("apps", { op: "prune", app: "shop" });
  await admin.stage({ B: "x" });
  assertEquals(await admin.secretNames(), "B,OWN");
  for (const alongside of [{ count: SECRETS - 2, bytes: 0 }, { count: 0, bytes: SECRETS_BYTES }]) {
    await assertRejects(() => admin.compare({ C: "x" }, { alongside }), Error, "would exceed");
  }

  world.write({ version: "v2", hangs: "install" }, { project: "mall" });
  const { done } = world.start(["deploy", "/shop"]);
  await world.until(() => world.ran("install", "v2").length > 0, () => "no install");
  assertEquals((await admin.project()).apps[0]?.rollout?.step, "install");
  await assertRejects(() => admin.stage({ B: "y" }), Error, "is busy");
  await world.succeed("rollback", "shop", "--cancel");
  await world.machines.until(done);
});

Deno.test("staging neither replaces nor deletes a value that an operator has set", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const admin = new Caller(world);
  world.machines.files.set("/own.env", "A=own\n");
  await world.succeed("secret", "import", "shop", "/own.env");
  await assertRejects(() => admin.compare({ A: "file" }), Error, "another value for A,");
  await assertRejects(() => admin.stage({ A: "file", B: "b" }), Error, "another value for A,");
  assertEquals(await admin.secretNames(), "A");
  await admin.stage({ A: "own", B: "b", C: "c" });
  assertRun(await world.deploy(V1, { project: "mall", secrets: ["A", "B"] }), 0);

  // The operator moves two values out of the file, which restarts nothing.
  await setSecret(world, "B", "b");
  await setSecret(world, "C", "c");
  await assertRejects(() => admin.stage({ B: "default" }), Error, "another value for B,");
  await admin.stage({ A: "file" }, { replace: true });
  await admin.stage({ A: "edited" });
  assertEquals([await admin.secretNames(), world.record?.rollouts.length], ["A,B,C", 1]);
});

Deno.test("staged values outlast a key rotation, and return after a restore", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const file = { project: "mall", secrets: ["A"] };
  await new Caller(world).stage({ A: "v1" });
  assertRun(await world.deploy(V1, file), 0);
  await new Caller(world).stage({ A: "v2" });
  await world.succeed("ca", "--rotate");
  await world.machines.pass(REPLACED_KEPT_MS + 2_000);
  assertEquals(world.record?.rollouts.length, 1);
  assertRun(await world.deploy({ version: "v2" }, file), 0);

  await world.succeed("backup", "/backup");
  world.process(1).kill();
  world.nodes.clear();
  assertRun(await world.machines.run(["restore", "/backup", "--data", "/data2"]), 0);
  await world.found(2, ACCEPTS);
  await world.succeed("resume", "--force");
  assertEquals((await new Caller(world).stage({ A: "v2" })).changed, ["A"]);
  assertRun(await world.deploy({ version: "v2" }, file), 0);
  await world.runs("2:v2");
  for (const { version, secrets } of world.started) assertEquals(secrets["A"], version);
});

Deno.test("a name stays its project's while it has releases, volumes or secrets", async () => {
  using world = await VolumeWorld.start();
  const admin = new Caller(world);
  const file = { project: "mall", volumes: VOLUMES };
  async function assertHeld(subject: string): Promise<void> {
    const reason = `${subject} to the project mall`;
    assertRun(await world.deploy(V1), 1, reason);
    assertRun(await world.deploy(V1, { project: "other", formerProject: "" }), 1, reason);
    await assertRejects(() => admin.stage({ A: "b" }, { project: "other" }), Error, reason);
    assertEquals((await admin.project()).apps.at(-1)?.name, "shop");
    assertEquals((await admin.project("other")).apps, []);
  }
  await admin.stage({ A: "a" });
  await assertHeld("secrets of shop belong");
  assertRun(await world.deploy(V1, file), 0);
  await assertHeld("shop belongs");
  assertEquals((await world.view()).project, "mall");

  world.write(V1, { ...file, name: "db", volumes: { data: { path: "data" } } }, "/db");
  assertRun(await world.run("deploy", "/db"), 0, "shares a project with shop/files");
  await world.succeed("undeploy", "shop", "--yes");
  await assertHeld("volumes of shop belong");
  assertEquals((await admin.project()).apps[1], {
    name: "shop",
    isDeployed: false,
    volumes: [{ name: "files", path: "var/storage", isDeclared: false }],
    choices: { hasImageUsers: false, imageChecks: {} },
  });
  const { volumes } = await admin.call<VolumeList>("apps", { op: "volumes" });
  assertEquals(volumes.map(({ project }) => project), ["mall", "mall"]);
  assertEquals(volumes[0]?.copies[0]?.member, volumes[1]?.copies[0]?.member);

  await admin.stage({});
  await admin.call("apps", { op: "delete-volume", app: "shop", volume: "files" });
  await assertHeld("secrets of shop belong");
  await world.succeed("undeploy", "shop", "--purge", "--yes");
  await setSecret(world, "PREPARED", "x");
  assertRun(await world.deploy(V1), 0);
  assertEquals((await world.view()).project, undefined);
});

Deno.test("only an admin's deploy that succeeds moves an application to a project", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const ci = await Caller.with(world, "deploy:sh*");
  const moved = { project: "mall", formerProject: "" };
  assertRun(await world.deploy(V1), 0);
  assertRun(await world.deploy(V1, { project: "mall" }), 1, '"formerProject": ""');
  assertRun(await world.deploy(V1, moved, "--token", ci.token), 1, "belongs to no project");
  assertRun(await world.deploy({ version: "v2", fails: { app: [1] } }, moved), 1);
  assertEquals((await ci.project()).apps, []);
  assertRun(await world.deploy(V1, moved), 0);
  assertRun(await world.run("rollback", "shop"), 1, "belongs to the project mall");

  await world.succeed("backup", "/backup");
  world.process(1).kill();
  world.nodes.clear();
  assertRun(await world.machines.run(["restore", "/backup", "--data", "/data2"]), 0);
  await world.found(2, ACCEPTS);
  assertRun(await world.deploy(V1), 1, "belongs to the project mall");
});

Deno.test("a deploy token stages and reads only for its own applications", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const file = { project: "mall", secrets: ["A"] };
  await new Caller(world).stage({ A: "a" });
  assertRun(await world.deploy(V1, file), 0);
  world.write(V1, { name: "db", project: "mall" }, "/db");
  await world.succeed("deploy", "/db");
  const ci = await Caller.with(world, "deploy:sh*");
  const filesFor = async (caller: Caller) =>
    (await caller.project()).apps.map(({ live }) => live?.application?.["name"]);
  assertEquals(await filesFor(new Caller(world)), ["db", "shop"]);
  assertEquals(await filesFor(ci), [undefined, "shop"]);
  assertEquals(await filesFor(await Caller.with(world, "see")), [undefined, undefined]);
  await assertRejects(() => ci.compare({ A: "a" }, { app: "db" }), Error, "not let you deploy db");
  // That would put a free name into a project of the token's choice.
  await assertRejects(() => ci.stage({ A: "a" }, { app: "shed" }), Error, "An admin must make");
  assertEquals((await ci.stage({ A: "a" })).changed, []);
  assertEquals((await ci.stage({ A: "b" })).changed, ["A"]);
  assertMatch(await world.succeed("secret", "list", "--json"), /needsIsolation/);
  assertRun(await world.deploy(V1, file, "--token", ci.token), 0);
  assertEquals(world.started.at(-1)?.secrets, { A: "b" });
});

Deno.test("an environment has a project of its own", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const environments = { staging: {}, same: { project: "mall" } };
  const file = { project: "mall", environments };
  assertRun(await world.deploy(V1, file), 0);
  assertRun(await world.deploy(V1, file, "--environment", "staging"), 0);
  assertEquals((await new Caller(world).project("mall-staging")).apps[0]?.name, "shop-staging");
  assertRun(
    await world.deploy(V1, file, "--environment", "same"),
    1,
    "with shop: the project mall",
  );
});

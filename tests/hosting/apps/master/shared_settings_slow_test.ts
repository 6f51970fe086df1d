/** What an application shares with its hooks, and with the other applications of a cluster. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { type JsonObject, utf8Bytes } from "../../../../lib/base/core/mod.ts";
import { SMALL_TABLE_BYTES } from "../../../../lib/hosting/apps/limits.ts";
import { ClusterVersion } from "../../../../lib/cluster/state/mod.ts";
import { AppTable } from "../../../../lib/hosting/apps/app_table.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../deploy_world.ts";

const ACCEPTS = ["--deploys"];

Deno.test("the top-level env reaches hooks and programs, and a hook's output is shown", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS]);
  const programs = { app: { ...DAEMON, env: { DATABASE: "own", URL: "http://a:$PORT" } } };
  const variables = (version: string) =>
    world.started.filter((each) => each.version === version && each.machine === 1)
      .map(({ name, env }) => `${name} ${env["DATABASE"]} ${env["MODE"]} ${env["MUSTER_APP"]}`);
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  assertEquals(variables("v1")[1], "migrate own undefined shop");

  const file = { programs, env: { DATABASE: "shared", MODE: "live", MUSTER_APP: "other" } };
  assertRun(await world.deploy({ version: "v2" }, file, "--dry-run"), 0, "~ app");
  const { out } = await world.deploy({ version: "v2" }, file);
  assertEquals(variables("v2"), [
    "install shared live shop",
    "migrate shared live shop",
    "app own live shop",
  ]);
  assert(!out.includes("Note"), out);
  assertEquals(out.match(/\w+: \w+ of v2 ran/g), [
    "install: install of v2 ran",
    "migrate: migrate of v2 ran",
  ]);
  assertRun(await world.deploy({ version: "v2" }, file), 0, "is up to date");
  assertStringIncludes(await world.succeed("releases", "shop"), "migrate of v2 ran");
  const token = await world.succeed("token", "create", "--role", "read-only");
  const seen = await world.succeed("releases", "shop", "--json", "--token", token);
  assert(seen.includes('"live":2') && !seen.includes("v2 ran"), seen);
});

Deno.test("an application cannot take the jobs of a queue that another declares", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const deploy = (name: string, mail: JsonObject, more: JsonObject = {}) =>
    world.deploy({ version: "v1" }, { name, queues: { mail }, ...more });
  const options = async () =>
    JSON.parse(await world.succeed("queue", "show", "mail", "--json")).options;
  await world.succeed("queue", "create", "mail", "--to", "manual");
  assertRun(await deploy("shop", { to: "mailer", attempts: 7 }), 0, "now feeds mailer, not manual");
  for (const mail of [{ to: "other" }, { to: null }] as JsonObject[]) {
    assertRun(await deploy("blog", mail), 1, "shop declares the queue mail with", "nothing has");
  }

  // As in 0.3.0, the later deploy decides any other option.
  assertRun(
    await deploy("blog", { attempts: 2 }),
    0,
    '"attempts": 7, which this deploy overwrites',
  );
  assertEquals((await options()).attempts, 2);

  // A producer may declare the queue too, and options stay while either application sets them.
  assertRun(await deploy("blog", { to: "mailer" }), 0, "Note: shop also declares the queue mail");
  assertRun(await deploy("blog", {}), 0);
  assertEquals([(await options()).to, (await options()).attempts], ["mailer", 7]);

  const programs = { worker: { command: ["caller", "{}"] } };
  assertRun(await deploy("shop", {}, { programs }), 0);
  assertEquals((await options()).to, null);
  world.write({ version: "v1" }, { name: "blog", programs });
  assertRun(await world.run("deploy", "/shop", "--dry-run"), 0, "shop also offers the service");
  assertRun(await deploy("blog", { to: "other" }), 0);
  assertRun(await world.run("rollback", "shop"), 1, "blog declares the queue mail with");
});

Deno.test("old releases make room in a full table, and a deployed application can redeploy", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  let largest = 0;
  using _measured = inject(
    AppTable.prototype,
    "apply",
    (apply) =>
      function (this: AppTable, command) {
        const result = apply.call(this, command);
        largest = Math.max(largest, utf8Bytes(JSON.stringify([...this.apps.values()])));
        return result;
      },
  );
  // As during an upgrade, the table then has the small size of the etcd backend.
  const known = Object.getOwnPropertyDescriptor(ClusterVersion.prototype, "known")!;
  Object.defineProperty(ClusterVersion.prototype, "known", { get: () => 8 });
  using restore = new DisposableStack();
  restore.defer(() => Object.defineProperty(ClusterVersion.prototype, "known", known));
  const deploy = (name: string) => {
    const programs = { app: { ...DAEMON, minHealthyMs: 1, env: { A: "x".repeat(60_000) } } };
    const file = { name, programs, install: undefined, migrate: undefined };
    return world.deploy({ version: "v1" }, file as unknown as JsonObject, "--force");
  };
  for (let at = 1; at <= 5; at++) assertRun(await world.deploy({ version: `v${at}` }), 0);
  for (let at = 0; at < 16; at++) assertRun(await deploy(`app${at % 4}`), 0);
  const { code, out } = await deploy("app0");
  assertEquals(code, 0, out);
  const [, deleted] = /is full, so a deploy deletes (release \d of app\d)/.exec(out) ?? [];
  // The plan is older than the deploy, so the master also logs what it has deleted.
  assertStringIncludes(`${world.nodes.get(1)?.printed}`, `the deploy of app0 deletes ${deleted}`);
  for (let at = 0; at < 4; at++) assertRun(await world.run("rollback", `app${at}`), 0);

  for (let at = 4; at < 14; at++) assertRun(await deploy(`app${at}`), 0);
  assertRun(await deploy("app14"), 1, "the live releases", "900000 bytes");
  for (const name of ["app0", "app13", "app0"]) assertRun(await deploy(name), 0);
  assertEquals((await world.view()).releases.length, 5, "a small application keeps its history");
  assert(largest <= SMALL_TABLE_BYTES, `${largest}`);
});

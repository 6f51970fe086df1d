/** `--project` of `ps`, `logs`, `releases` and `undeploy`, on a simulated cluster. */
import { assert, assertEquals } from "@std/assert";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import "../../../lib/cli/completion/mod.ts";
import { OVERVIEW_LINES } from "../../../lib/cli/limits.ts";
import "../../../lib/cli/programs/project_logs.ts";
import { Link } from "../../../lib/cli/commands/undeploy/databases.ts";
import "../../../lib/cli/commands/undeploy/mod.ts";
import { PurgeRequests } from "../../../lib/hosting/apps/master/requests/purge.ts";
import { Assessment } from "../../../lib/hosting/apps/master/status/mod.ts";
import { assertRun, DeployWorld, inject } from "../../hosting/apps/deploy_world.ts";
import { fileOn, VolumeWorld } from "../../hosting/apps/volumes/volume_world.ts";
import { runAnswering } from "../commands/undeploy/answer_prompt.ts";
import { DESK } from "../simulated_machines.ts";

const ACCESS = ["--clusterip", "10.0.0.1", "--token", "@/data1/admin.token"];
const SHOP = ["--project", "shop"];
const IN_SHOP = { project: "shop" };
const COMMANDS = ["ps", "logs", "releases", "undeploy"];

const purgeAnswering = (world: DeployWorld, answer: string, meanwhile?: () => Promise<unknown>) =>
  runAnswering(world, ["undeploy", ...SHOP, "--purge", ...ACCESS], answer, meanwhile);

/** Its hook logs `migrate of NAME ran`. */
async function deploy(world: DeployWorld, name: string, file: JsonObject = IN_SHOP): Promise<void> {
  assertRun(await world.deploy({ version: name }, { name, ...file }, "--force"), 0);
}

async function deployed(world: DeployWorld, ...flags: string[]): Promise<string> {
  const { apps } = JSON.parse(await world.succeed("releases", "--json", ...flags));
  return apps.map(({ name }: JsonObject) => name).join(" ");
}

function migrations(log: string): string | undefined {
  return log.match(/(?<=migrate of )\S+(?= ran)/g)?.join(" ");
}

Deno.test("--project selects applications by their field", async (test) => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"]]);
  const { machines } = world;
  for (const name of ["shop-web", "mail", "shop-web"]) await deploy(world, name);
  await deploy(world, "shop-2-web", { project: "shop-2" });
  await deploy(world, "shop-old", {});
  const search = ["logs", ...SHOP, "--grep", "migrate of"];

  await test.step("in ps, releases, logs and completion", async () => {
    assertEquals(await deployed(world, ...SHOP), "mail shop-web");
    const { programs } = JSON.parse(await world.succeed("ps", ...SHOP, "--node=node2", "--json"));
    assertEquals(programs.map(({ app }: JsonObject) => app), ["mail", "shop-web"]);
    assertEquals(migrations(await world.succeed(...search)), "shop-web mail shop-web");
    assertEquals(migrations(await world.succeed(...search, "-n", "2")), "mail shop-web");
    const { out } = await machines.run(["__complete", "logs", ...ACCESS, "--project", "s"]);
    assertEquals(out, "shop\t2 deployed\nshop-2\t1 deployed");
  });

  await test.step("a wrong name gets advice", async () => {
    for (const command of COMMANDS) {
      assertRun(await world.run(command, "--project", "shp"), 1, 'did you mean "shop"');
      assertRun(await world.run(command, "mail", ...SHOP), 2);
    }
    assertRun(await world.run("ps", "--project", "Shop"), 1, 'did you mean "shop"');
    assertRun(await world.run("ps", "--project", "mail"), 1, "application of the project shop");
    for (const words of [["logs"], ["releases"], ["undeploy"], ["undeploy", "--purge"]]) {
      assertRun(await world.run(...words, "shop"), 1, "shop is a project", "--project shop");
    }
  });

  await test.step("MUSTER_PROJECT changes nothing", async () => {
    const environment = { MUSTER_PROJECT: "shop" };
    const run = (...words: string[]) => machines.run([...words, ...ACCESS], { environment });
    for (const command of ["ps", "releases"]) assertRun(await run(command), 0, "shop-old");
    for (const command of ["logs", "undeploy"]) assertRun(await run(command), 2, "Too few");
    assertRun(await run("undeploy", "shop-old"), 0);
    assertEquals(await deployed(world), "mail shop-2-web shop-web");
  });

  await test.step("a deploy token reads the logs that it may, and undeploys nothing", async () => {
    await world.succeed("role", "ci", "deploy:shop-*");
    const token = ["--token", (await world.succeed("token", "create", "--role", "ci")).trim()];
    for (const command of ["ps", "releases"]) await world.succeed(command, ...SHOP, ...token);
    const run = await world.run(...search, ...token);
    assertRun(run, 1, "The lines of mail are missing");
    assertEquals(migrations(run.out), "shop-web shop-web");
    assertRun(await world.run("undeploy", ...SHOP, ...token), 4, "nothing has changed");
  });

  await test.step("followers pick up new services, and status stays short with ten", async () => {
    const watcher = world.start(["ps", ...SHOP, "--watch"], DESK + 2);
    const follower = world.start([...search, "-f", "-n", "1"], DESK + 1);
    await machines.until(follower.line(/shop-web ran/));
    await deploy(world, "shop-old", {});
    for (const name of ["mail", ..."abcdefgh"]) await deploy(world, name);
    await machines.pass(10_000);
    follower.signal();
    const { out } = await machines.until(follower.done);
    assertEquals(migrations(out)?.split(" ").sort(), [..."abcdefgh", "mail", "shop-web"]);
    watcher.signal();
    const watched = (await machines.until(watcher.done)).out;
    assert(/^h\//m.test(watched) && !watched.includes("shop-old"), watched);
    const status = await machines.run(["status", ...ACCESS], { isTerminal: true });
    assert(status.code === 0 && status.out.split("\n").length <= OVERVIEW_LINES, status.out);
  });
});

Deno.test("undeploy --project keeps data until one confirmed purge", async (test) => {
  using world = await VolumeWorld.start();
  const { machines } = world;
  const setSecret = async (app: string, value: string) =>
    assertRun(
      await machines.until(world.start(["secret", "set", app, "KEY"], DESK, value).done),
      0,
    );
  const reference = "/data3/volumes/shop-db/files/data";
  await setSecret("shop-web", reference);
  await deploy(world, "shop-db", fileOn(3, IN_SHOP));
  for (const name of ["shop-web", "shop-mail"]) await deploy(world, name);
  await deploy(world, "shop-blog", { project: "blog" });

  await test.step("nothing stops while a rollout or an outsider is in the way", async () => {
    const file = { name: "shop-web", ...IN_SHOP };
    await world.deploy({ version: "v2", hangs: "install" }, file, "--timeout", "5s");
    assertRun(await world.run("undeploy", ...SHOP), 1, "shop-web is in a rollout");
    await world.succeed("rollback", "shop-web", "--cancel");
    await setSecret("shop-blog", reference);
    assertRun(await purgeAnswering(world, "shop"), 1, "used by the secret KEY of shop-blog.");
    await setSecret("shop-blog", "other");
    assertEquals(await deployed(world, ...SHOP), "shop-db shop-mail shop-web");
  });

  await test.step("an outsider's uses is found before the first undeploy", async () => {
    using _uses = inject(
      Assessment.prototype,
      "view",
      (view) =>
        function (this: Assessment, record) {
          const privatePorts = [{ program: "shop-db/app", port: 5432 }];
          return { ...view.call(this, record), privatePorts };
        },
    );
    assertRun(await world.run("undeploy", ...SHOP), 1, "shop-db is used by shop-blog");
  });

  await test.step("nothing stops without the project's name, or after a change", async () => {
    const list = "  shop-db: volume files (on node3)\n  shop-web: secret KEY\n";
    assertRun(await world.run("undeploy", ...SHOP, "--purge"), 2, list, "--yes");
    assertRun(await purgeAnswering(world, "y"), 1, "Cancelled");
    const deploying = (name: string) => purgeAnswering(world, "shop", () => deploy(world, name));
    assertRun(await deploying("shop-web"), 1, "another rollout");
    assertRun(await deploying("shop-new"), 1, "applications have changed");
    assertEquals(await deployed(world, ...SHOP), "shop-db shop-mail shop-new shop-web");
  });

  await test.step("an interrupted undeploy continues, and keeps volumes and logs", async () => {
    const first = world.start(["undeploy", ...SHOP]);
    await machines.until(first.line(/has started/));
    first.signal();
    assert((await machines.until(first.done)).out.endsWith("run muster undeploy --project shop"));
    const environment = { MUSTER_PURGE: "true", MUSTER_YES: "true" };
    const second = await machines.run(["undeploy", ...SHOP, ...ACCESS], { environment });
    assertRun(second, 0, "shop-db: Undeployed\nshop: undeployed", "again:\n  shop-db/files");
    assertEquals([await deployed(world), await world.copies()], ["shop-blog", "node3:current"]);
    assertEquals(
      JSON.parse(await world.succeed("undeploy", ...SHOP, "--json")),
      { project: "shop", undeployed: [], remaining: [], volumes: ["shop-db/files"] },
    );
    assertRun(await world.run("logs", ...SHOP, "--since", "1h"), 0, "migrate of shop-mail ran");
  });

  await test.step("a purge continues too, and spares what was prepared under a free name", async () => {
    await deploy(world, "shop-web");
    await setSecret("shop-mail", "for another project");
    world.process(3).kill();
    assertRun(await purgeAnswering(world, "shop"), 1, "node3 holds the volume", "not finished");
    await world.boot(3);
    await machines.pass(3_000);
    assertRun(
      await purgeAnswering(world, "shop"),
      0,
      "shop-web: Deleted the secret",
      "shop: purged",
    );
    const { secrets } = JSON.parse(await world.succeed("secret", "list", "--json"));
    assertEquals(secrets.map(({ app }: JsonObject) => app), ["shop-blog", "shop-mail"]);
    assertEquals(await world.copies(), "");
    assertRun(await world.run("undeploy", ...SHOP, "--purge"), 0, "nothing to delete");
  });

  await test.step("without a master, ps names the way that still works", async () => {
    for (const machine of [2, 3]) world.process(machine).kill();
    await machines.pass(10_000);
    assertRun(await world.run("ps", ...SHOP), 1, "Without --project, muster ps needs no master");
  });
});

Deno.test("a purge keeps the database of a service that is deployed again meanwhile", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  for (const name of ["shop-web", "shop-worker"]) await deploy(world, name);
  using _servers = inject(
    PurgeRequests.prototype,
    "leftovers",
    (leftovers) =>
      async function (this: PurgeRequests, ...args) {
        return { ...await leftovers.apply(this, args), servers: ["db"] };
      },
  );
  using _items = inject(Link.prototype, "items", () => ({ alongside = [] } = {}) => {
    const reason = alongside.includes("shop-worker") ? undefined : "it is used by shop-worker";
    const item = { name: "shop-web", server: "db", reason };
    return Promise.resolve([{ kind: "database", ...item }, { kind: "login", ...item }]);
  });
  const disabling = Promise.withResolvers<void>();
  const redeployed = Promise.withResolvers<void>();
  using _disable = inject(Link.prototype, "disable", () => () => {
    disabling.resolve();
    return redeployed.promise;
  });
  using _drop = inject(Link.prototype, "drop", () => () => Promise.resolve());

  const { done } = world.start(["undeploy", ...SHOP, "--purge", "--yes"], DESK + 1);
  await world.machines.until(disabling.promise);
  await deploy(world, "shop-worker");
  redeployed.resolve();
  const run = await world.machines.until(done);
  assert(!run.out.includes("Deleted"), run.out);
  assertRun(run, 1, "database shop-web in db has changed");
});

/** A project's deploy and rollback, which the master runs, on a simulated cluster. */
import { assert, assertEquals, assertNotMatch } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { StepSession } from "../../../lib/hosting/projects/master/step_session.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import { assertRun, type Behaviour, DAEMON, inject } from "../apps/deploy_world.ts";
import { inOrder, type Plan, ProjectWorld } from "./project_world.ts";

const APPS = ["shop-api", "shop-web"];
const NO_HOOKS = { install: undefined, migrate: undefined } as never;

const deployBoth: Plan = async (upload) => ({
  kind: "deploy",
  steps: inOrder(["shop-api", await upload("shop-api")], ["shop-web", await upload("shop-web")]),
});

/** Only `shop-web` has a `migrate`. */
function write(world: ProjectWorld, number: number, api: Partial<Behaviour> = {}): void {
  world.writeApp("shop-api", { version: `api${number}`, ...api }, NO_HOOKS);
  world.writeApp("shop-web", { version: `web${number}` });
}

function everywhere(api: number, web: number): string {
  return [1, 2, 3].map((machine) => `${machine}:api${api} ${machine}:web${web}`).join(" ");
}

async function startShop(): Promise<ProjectWorld> {
  const world = await new ProjectWorld().startHosts();
  write(world, 1);
  assertRun(await world.operate(deployBoth), 0, "shop-web: Release 1 is live");
  return world;
}

Deno.test("a deploy ends by itself after a kill of the command and the master at each step", async () => {
  using world = await startShop();
  for (let version = 0;; version++) {
    const number = version + 2;
    write(world, number);
    const master = await world.killAt(version, deployBoth);
    if (master === undefined) return assert(version > 5);
    // The upload is on that member, or on one other. It is lost only before it has been copied.
    const states = await world.ended();
    assert(states === "done done" || (version === 0 && states === "failed pending"), states);
    await world.boot(master);
    if (states !== "done done") continue;
    await world.runs(everywhere(number, number));
    assertEquals(world.ran("migrate", `web${number}`).length, 1);
  }
});

Deno.test("a failed step ends a deploy, and a rollback undoes what went live", async () => {
  using world = await startShop();
  write(world, 2, { fails: { app: [1, 2, 3] } });
  assertRun(await world.operate(deployBoth), 1, "app of api2 broke");
  assertEquals(await world.ended(), "failed pending");
  write(world, 3);
  assertRun(await world.operate(deployBoth), 0);

  const rollback = ["rollback", "--project", "shop"];
  const first = world.start(rollback);
  await world.machines.until(first.line(/has started/));
  first.signal("SIGINT");
  assertRun(await world.machines.until(first.done), 130, "The master goes on with the rollback");
  assertRun(await world.run(...rollback), 0, "Following the rollback of shop", "rolled back");
  await world.runs(everywhere(1, 1));
  assertRun(await world.run(...rollback), 0, "nothing of that deploy is left to undo");
});

Deno.test("a rollback undoes a deploy whose new service has been undeployed", async () => {
  using world = await new ProjectWorld().startHosts();
  write(world, 1);
  await world.succeed("deploy", "/shop-api");
  write(world, 2);
  assertRun(await world.operate(deployBoth), 0);
  const rollback = ["rollback", "--project", "shop"];
  assertRun(await world.run(...rollback, "--dry-run"), 0, "stays until muster undeploy shop-web");
  await world.succeed("undeploy", "shop-web");
  assertRun(await world.run(...rollback), 0, "shop: shop-api rolled back");
  assertEquals(world.running, "1:api1 2:api1 3:api1");
});

Deno.test("a canceled deploy finishes its rollout, and other commands wait for it", async () => {
  using world = await startShop();
  const cancel = ["deploy", "--project", "shop", "--cancel"];
  assertRun(await world.run(...cancel), 0, "no deploy or rollback is in progress");
  write(world, 2);
  const deploy = world.startOperation(deployBoth);
  await world.until(() => world.operation?.steps[0]?.state === "running", () => "not begun");
  const stage = { op: "stage", app: "shop-web", project: "shop", values: { KEY: "late" } };
  const staging = world.start(["call", "muster.secrets", JSON.stringify(stage)]);
  const stop = world.start(["stop", "--project", "shop"]);
  assertRun(await world.run(...cancel), 0, "the deploy is canceled; not finished: shop-web");
  assertRun(await world.machines.until(staging.done), 1, "shop has an operation in progress");
  assertRun(await world.machines.until(deploy.done), 1, "The deploy was canceled by ada");
  assertRun(
    await world.machines.until(stop.done),
    0,
    "Following the deploy of shop",
    "shop: stopped",
  );
  await world.succeed("start", "--project", "shop");
  await world.runs(everywhere(2, 1));
});

Deno.test("a canceled deploy begins no rollout that an outage had delayed", async () => {
  using world = await startShop();
  let isOutage = true;
  using _outage = inject(
    StepSession.prototype,
    "ask",
    (ask) =>
      function (this: StepSession, request) {
        if (isOutage) return Promise.reject(new ClusterError("NO_QUORUM", "An outage"));
        return ask.call(this, request);
      } as typeof ask,
  );
  write(world, 2);
  const deploy = world.startOperation(deployBoth);
  await world.machines.until(deploy.line(/Trying again after/));
  const cancel = world.start(["deploy", "--project", "shop", "--cancel"]);
  await world.until(() => world.operation?.canceled !== undefined, () => "not canceled");
  isOutage = false;
  assertRun(await world.machines.until(cancel.done), 0, "not finished: shop-api, shop-web");
  await world.runs(everywhere(1, 1));
});

Deno.test("a deploy stores the start order only of the applications that it has finished", async () => {
  using world = await startShop();
  const needs = { "shop-api": [], "shop-web": ["shop-api"] };
  const inNewOrder: Plan = async (upload) => ({ ...await deployBoth(upload), needs });
  const stored = async () =>
    JSON.parse(await world.succeed("releases", "shop-web", "--json")).needs ?? [];
  write(world, 2, { fails: { app: [1, 2, 3] } });
  assertRun(await world.operate(inNewOrder), 1);
  assertEquals(await stored(), []);
  write(world, 3);
  assertRun(await world.operate(inNewOrder), 0);
  assertEquals(await stored(), ["shop-api"]);
});

Deno.test("a deploy is refused if another has started, or has staged other secrets", async () => {
  using world = await startShop();
  const stage = async (value: string) => {
    const request = { op: "stage", app: "shop-web", project: "shop", values: { KEY: value } };
    return JSON.parse(await world.succeed("call", "muster.secrets", JSON.stringify(request)));
  };
  const staged = { "shop-web": (await stage("mine")).versions };
  await stage("another's");
  const refusal = "Another command has changed shop meanwhile";
  assertRun(
    await world.operate(async (upload) => ({ ...await deployBoth(upload), staged })),
    1,
    refusal,
  );

  write(world, 2);
  const both = [DESK, DESK + 1].map((desk) => world.startOperation(deployBoth, [], desk).done);
  const [won, lost] = (await world.machines.until(Promise.all(both))).sort((a, b) =>
    a.code - b.code
  );
  assertRun(won!, 0);
  assertRun(lost!, 1, refusal);
});

Deno.test("a deploy token gains no right through an operation", async () => {
  using world = await startShop();
  const [web, all] = [await world.tokenFor("deploy:shop-web"), await world.tokenFor("deploy:*")];
  const start = (fields: object, token: string[]) => {
    const after = world.operation!.number;
    const request = { op: "start", project: "shop", id: "a", after, kind: "deploy", steps: [] };
    return world.run(
      "call",
      "muster.projects",
      JSON.stringify({ ...request, ...fields }),
      ...token,
    );
  };
  const rollback = { type: "rollback", release: 1 } as const;
  const move = { service: "shop-api", program: "app", port: 1, extensions: [] };
  for (
    const fields of [
      {},
      { steps: inOrder(["shop-api", rollback]) },
      { needs: { "shop-api": [] } },
      { steps: inOrder(["shop-web", { type: "undeploy" }]) },
      { steps: inOrder(["shop-web", { type: "resume" }]) },
      { steps: inOrder(["shop-web", { type: "move", ...move }]) },
      { steps: inOrder(["shop-web", rollback]), restore: { backup: "a", backedUpAt: 0, apps: [] } },
      { steps: inOrder(["shop-web", rollback]), project: "blog" },
    ]
  ) assertRun(await start(fields, web), 4);

  // The master applies a server's settings as its superuser.
  for (const op of ["set", "stage"]) {
    const values = { REPLICATED_WANTED: "{}" };
    const request = { op, app: "shop-web", values, ...op === "stage" && { project: "shop" } };
    const run = await world.run("call", "muster.secrets", JSON.stringify(request), ...web);
    assertRun(run, 4, "Only an admin may change REPLICATED_WANTED");
  }

  // Its rollouts are held to the application's grant.
  const queues = { payments: {} };
  const widen: Plan = async (upload) => {
    const action = await upload("shop-web");
    assert(action.type === "deploy");
    const application = { ...action.request.application, queues };
    return {
      kind: "deploy",
      steps: inOrder(["shop-web", { ...action, request: { ...action.request, application } }]),
    };
  };
  assertRun(await world.operate(widen, ...web), 4, "payments");

  write(world, 2);
  const deploy = world.startOperation(deployBoth, all);
  await world.machines.until(deploy.line(/has started/));
  assertRun(
    await world.run("deploy", "--project", "shop", "--cancel", ...web),
    4,
    "may not cancel",
  );
  assertRun(await world.machines.until(deploy.done), 0);

  write(world, 3, { fails: { app: [1, 2, 3] } });
  assertRun(await world.operate(deployBoth), 1);
  const follow = JSON.stringify({ op: "follow", project: "shop" });
  assertNotMatch(await world.succeed("call", "muster.projects", follow, ...web), /Switching/);
  assertRun(await world.run("call", "muster.projects", follow, ...all), 0, "Switching");
  for (const app of APPS) {
    assertEquals(JSON.parse(await world.succeed("releases", app, "--json")).live, 2);
  }
});

Deno.test("an upload outlasts an hour of rollouts before it", async () => {
  using world = await new ProjectWorld().startHosts(1);
  const programs = { app: { ...DAEMON, minHealthyMs: 1_800_000 } };
  const slow = ["shop-api", "shop-mail", "shop-search"];
  for (const app of slow) world.writeApp(app, { version: app }, { programs });
  world.writeApp("shop-web", { version: "web1" });
  const deploy = world.startOperation(async (upload) => {
    const steps = [];
    for (const app of [...slow, "shop-web"]) steps.push([app, await upload(app)] as const);
    return { kind: "deploy", steps: inOrder(...steps) };
  });
  await world.machines.until(deploy.line(/has started/));
  deploy.process.kill();
  await world.machines.pass(5_400_000);
  assertEquals(await world.ended(), "done done done done");
});

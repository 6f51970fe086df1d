import { assert, assertEquals, assertMatch } from "@std/assert";
import "../../../../lib/hosting/apps/exec/mod.ts";
import { KEPT_RELEASES } from "../../../../lib/hosting/apps/limits.ts";
import {
  APP_OPERATIONS,
  type AppOp,
  type AppRequest,
  needsOfAppRequest,
} from "../../../../lib/hosting/apps/protocol/mod.ts";
import type { Json, JsonObject, Need } from "../../../../lib/base/core/mod.ts";
import { BUILT_IN_ROLES, RuleRights } from "../../../../lib/cluster/security/rules/mod.ts";
import { ClusterVersion } from "../../../../lib/cluster/state/mod.ts";
import { accessFault } from "../../../../lib/base/transport/mod.ts";
import { allowFault } from "../../../../lib/hosting/workers/configuration/values.ts";
import { SERVING_SERVICE } from "../../../../lib/hosting/workers/mod.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

const PLAIN = ["--deploys"];
const ISOLATES = ["--deploys", "--isolate"];
const WITH_SECRETS = { secrets: "*" };

/** The applications for which `deploy:shop` allows each operation. */
const OPERATIONS: Record<AppOp, "shop" | "shop,blog" | ""> = {
  ...{ prune: "", resume: "", drain: "", "drain-status": "shop,blog", variables: "shop" },
  ...{ plan: "shop", deploy: "shop", rollback: "shop", cancel: "shop", maintenance: "shop" },
  ...{ follow: "shop,blog", show: "shop,blog", list: "shop,blog", volumes: "shop,blog" },
  ...{ undeploy: "", approve: "", "move-volume": "", "adopt-volume": "", "delete-volume": "" },
  "convert-volumes": "",
  leftovers: "",
  "link-users": "",
  purge: "",
  project: "shop,blog",
  "lock-project": "shop,blog",
  "plan-undo": "shop",
  "plan-redirect": "",
  "end-redirect": "",
};

function allows(needs: readonly Need[], rules: readonly string[] = ["deploy:shop"]): boolean {
  return needs.every((need) => new RuleRights(rules).allows(need));
}

/** Runs a command line with a token, and the input `value`. */
type Shell = (line: string) => Promise<Run>;

async function shellOf(world: DeployWorld, ...rules: string[]): Promise<Shell> {
  const role = rules.length === 0 ? "admin" : "ci";
  if (rules.length > 0) await world.succeed("role", role, ...rules);
  const token = (await world.succeed("token", "create", "--role", role)).trim();
  const streams = { read: () => [], write: () => Promise.resolve(true) } as never;
  const surroundings = { input: "value", machine: { standardStreams: () => streams } };
  return async (line) => {
    const [own = "", command] = line.split(" -- ");
    const words = [...own.split(" "), "--token", token, "--clusterip", "10.0.0.1"];
    if (command !== undefined) words.push("--", ...command.split(" "));
    return await world.machines.until(world.machines.start(DESK, words, surroundings).done);
  };
}

Deno.test("deploy:APP changes only its application, and no --join machine or program has it", () => {
  const standing = { standing: "member", identity: { kind: "node" } };
  const joined = { link: { standing }, peer: { role: "member" } } as never;
  for (const op of Object.keys(APP_OPERATIONS) as AppOp[]) {
    const needs = (app: string, more = {}) =>
      needsOfAppRequest({ op, app, application: { name: app }, ...more } as AppRequest);
    assertEquals(["shop", "blog"].filter((app) => allows(needs(app))).join(), OPERATIONS[op], op);
    const isView = OPERATIONS[op] === "shop,blog";
    assertEquals(accessFault(joined, "member", needs("shop")) === undefined, isView, op);
    const operator = [...BUILT_IN_ROLES["client"]!, "operate"];
    assertEquals(allows(needs("shop"), operator), isView, op);
    if (op !== "plan" && op !== "deploy") continue;
    assert(!allows(needs("shop", { approve: ["node3"] })));
    assert(!allows(needs("shop", { application: {} })));
  }
  assertMatch(`${allowFault(["deploy:shop"])}`, /cannot have/);
  const serving = SERVING_SERVICE.offer(() => ({ programs: [] }))[SERVING_SERVICE.name]!;
  const needsOfServing = (request: JsonObject) => serving.needs!(request as Json);
  assert(allows(needsOfServing({ op: "stop", app: "shop", group: "shop/a" })));
  const unscoped: JsonObject[] = [
    { op: "logs" },
    { op: "logs", group: "shop/a" },
    { op: "stop", program: "blog/a" },
    { op: "scale", group: "shop/a", program: "blog/a" },
  ];
  for (const request of unscoped) assert(!allows(needsOfServing({ ...request, app: "shop" })));
});

Deno.test("a CI job runs its application with deploy:APP alone, within the grant", async () => {
  using world = await DeployWorld.of([ISOLATES, ISOLATES]);
  const earlier = await shellOf(world, "see");
  const ci = await shellOf(world, "deploy:shop");
  world.write({ version: "b" }, { name: "blog", programs: { "shop/x": DAEMON } }, "/blog");
  await world.succeed("deploy", "/blog");
  const wide = { programs: { app: { ...DAEMON, allow: ["call:tax"] } } };
  world.write({ version: "v1" }, wide);
  assertRun(await ci("deploy /shop"), 4, "An admin must make the first deploy of shop");
  assert(!(await world.succeed("deploy", "/shop")).includes("Warning"));
  assertRun(await ci("deploy /shop"), 0, "up to date");
  assertRun(await earlier("deploy /shop"), 4, "does not let you deploy shop");
  assertRun(await world.deploy({ version: "v2" }), 0);
  assertRun(await ci("rollback shop"), 4, 'release 2: the rule "call:tax"');
  world.write({ version: "v3" }, WITH_SECRETS);
  assertRun(await ci("deploy /shop --dry-run"), 0);
  for (let count = 0; count <= KEPT_RELEASES; count++) {
    assertRun(await ci("deploy /shop --force"), 0, "migrate of v3 ran");
  }
  assertRun(await ci("deploy /shop"), 0, "up to date");
  // The same files from an admin are a change, since they lose the mark.
  assert(!(await world.succeed("deploy", "/shop", "--dry-run")).includes("up to date"));
  assertEquals((await world.view()).releases.map(({ number }) => number), [8, 7, 6, 5, 2]);
  world.write({ version: "v4" }, wide);
  assertRun(await ci("deploy /shop"), 4, "release 2", "An admin's deploy of this file extends");

  const lines = [
    ...["secret set APP KEY", "secret list APP", "secret delete APP KEY", "logs APP/"],
    ...["logs PROGRAM", "scale PROGRAM 2", "stop PROGRAM", "start PROGRAM", "reload PROGRAM"],
    ...["exec APP --node node2 -- sh task", "rollback APP", "rollback APP --cancel"],
  ];
  for (const line of lines) {
    assertRun(await ci(line.replace("APP", "shop").replace("PROGRAM", "app")), 0);
    const { code, out, err } = await ci(line.replace("APP", "blog").replace("PROGRAM", "shop/x"));
    assert(code !== 0 && (out + err).includes("does not let"), `${line}: ${out}${err}`);
  }
  for (const line of ["deploy /blog", "secret list", "undeploy shop", "token list"]) {
    assertRun(await ci(line), 4, "does not let");
  }
  const list = { op: "list", app: "blog", files: { id: "0".repeat(64), count: 0, bytes: 0 } };
  assertRun(await ci(`call muster.files ${JSON.stringify(list)}`), 4, "deploy blog");
  const stop = JSON.stringify({ op: "stop", app: "shop", program: "shop/x" });
  assertRun(await ci(`call muster.serving ${stop}`), 4, "not part of the application shop");
});

Deno.test("a voter that does not isolate runs nothing of a token without admin", async () => {
  using world = await DeployWorld.of([ISOLATES, ISOLATES, ISOLATES]);
  const [admin, ci] = [await shellOf(world), await shellOf(world, "deploy:shop")];
  assertRun(await world.deploy({ version: "v1" }, WITH_SECRETS), 0);
  world.write({ version: "v2" });
  assertRun(await ci("deploy /shop"), 0);
  assertRun(await ci("secret set shop KEY"), 0);
  await world.reboot(3, PLAIN);
  await world.machines.pass(10_000);
  assertEquals([world.running, world.ran("install", "v2")], ["1:v2 2:v2", [1, 2, 3]]);
  const advice = "needs isolation: start node3 with --isolate";
  assertRun(await admin("status"), 0, advice);
  assertMatch(await world.succeed("status", "--verbose"), /^isolating +node1, node2$/m);
  assertEquals((await world.succeed("status", "--cluster")).match(/isolates/g)?.length, 2);
  assertRun(await admin("exec shop --node node3 -- sh task"), 4, advice);
  assertRun(await ci("exec shop --node node1 -- sh task"), 4, advice);
  for (const line of ["deploy /shop", "secret set shop OTHER"]) {
    assertRun(await ci(line), 4, `A token without admin ${advice}`);
  }
  assertRun(await admin("rollback shop"), 4, "The secret KEY", advice);
  assertRun(await world.deploy({ version: "v3" }, WITH_SECRETS), 4, "The secret KEY", advice);
  assertRun(await admin("secret set shop KEY"), 0);
  assertRun(await admin("deploy /shop"), 0);
  await world.runs("1:v3 2:v3 3:v3");
  assertRun(await admin("rollback shop"), 4, advice, "nothing has changed");
});

Deno.test("a refused release is not reported as lost", async () => {
  using world = await DeployWorld.of([ISOLATES]);
  const ci = await shellOf(world, "deploy:shop");
  assertRun(await world.deploy({ version: "v1" }), 0);
  assertRun(await ci("deploy /shop --force"), 0);
  await world.reboot(1, PLAIN);
  await world.machines.pass(10_000);
  assertEquals([world.running, (await world.view()).notes], ["", []]);
});

Deno.test("a --join machine refuses by itself, and discards what a sandbox could write", async () => {
  using world = await DeployWorld.of([ISOLATES]);
  await world.add(2, "--join", PLAIN);
  const ci = await shellOf(world, "deploy:shop");
  assertRun(await world.deploy({ version: "v1" }, WITH_SECRETS, "--approve", "node2"), 0);
  assertRun(await ci("exec shop --node node2 -- sh task"), 4, "start node2 with --isolate");

  await world.reboot(2, ISOLATES);
  await world.runs("1:v1 2:v1");
  const directory = `/data2/apps/shop/releases/1-${
    world.record?.releases[0]?.files.id.slice(0, 12)
  }`;
  assert(world.machines.fileSystem(2).text(`${directory}/plan`));
  world.machines.fileSystem(2).put(`${directory}/plan`, '{"version":"changed"}');
  await world.reboot(2, PLAIN);
  await world.runs("1:v1 2:v1");

  const hasSecret = () =>
    world.started.some(({ machine, secrets }) => machine === 2 && "KEY" in secrets);
  await ci("secret set shop KEY");
  await world.machines.pass(10_000);
  assertRun(await ci("releases shop"), 0, "needs a member with --isolate");
  assert(!hasSecret());
  await world.reboot(2, ISOLATES);
  await world.until(hasSecret, () => "node2 lacks the secret");
  await world.runs("1:v1 2:v1");
  await world.machines.pass(3_000);
  await world.reboot(2, PLAIN);
  world.write({ version: "v2" });
  assertRun(await ci("deploy /shop"), 0, "node2 was left behind", "start node2 with --isolate");
  assertEquals([world.running, world.ran("install", "v2")], ["1:v2", [1]]);
  assertRun(await world.run("deploy", "/shop"), 0);
  await world.runs("1:v2 2:v2");
});

Deno.test("a token's deploy deletes no other application's release to make room", async () => {
  using world = await DeployWorld.of([ISOLATES]);
  const ci = await shellOf(world, "deploy:shop");
  assertRun(await world.deploy({ version: "v1" }), 0);
  // Before cluster version 9 the table has only 1 MB, which a few releases fill.
  const known = Object.getOwnPropertyDescriptor(ClusterVersion.prototype, "known")!;
  Object.defineProperty(ClusterVersion.prototype, "known", { get: () => 8 });
  using restore = new DisposableStack();
  restore.defer(() => Object.defineProperty(ClusterVersion.prototype, "known", known));
  const env = { A: "a".repeat(62_000) };
  for (let count = 0; count < 3 * KEPT_RELEASES; count++) {
    assertRun(await world.deploy({ version: `${count}` }, { name: `other${count % 3}`, env }), 0);
  }
  world.write({ version: "v2" }, { env });
  assertRun(await ci("deploy /shop"), 1, "only an admin's deploy may delete");
});

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { surveyGroups } from "../../../../lib/hosting/apps/master/members/group_survey.ts";
import { rolloutOf } from "../../../../lib/hosting/apps/records.ts";
import { ClusterError, type JsonObject } from "../../../../lib/base/core/mod.ts";
import { HeldLeases } from "../../../../lib/cluster/state/access/held_leases.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { DAEMON, DeployWorld, inject } from "../deploy_world.ts";

const BROKEN = { app: [1, 2, 3, 4] };
const THREE = [1, 2, 3].map((machine) => ["--deploys", "--tag", `machine=${machine}`]);

/** A file whose program is in a group, on all members or on one. */
function grouped(group: string, machine?: number, more: JsonObject = {}): JsonObject {
  const on = machine === undefined ? {} : { on: { machine: `${machine}` } };
  const app = { ...DAEMON, group, fenced: true, ...on, ...more };
  return { groups: { [group]: { singleton: true } }, programs: { app } };
}

/** Makes a member the group's holder, with the others waiting. */
async function moveTo(world: DeployWorld, holder: number): Promise<void> {
  const others = [...world.nodes.keys()].filter((machine) => machine !== holder);
  for (const op of ["stop", "start"]) {
    for (const machine of others) await world.succeed(op, "app", "--node", `node${machine}`);
    await world.until(() => world.running.startsWith(`${holder}:`), () => world.running);
  }
}

/** Checks that exactly these versions run, wherever they do, and go on running. */
async function assertServing(world: DeployWorld, expected: string, what: string): Promise<void> {
  const versions = () => world.running.replace(/\d:/g, "");
  await world.until(() => versions() === expected, () => `${what}: ${world.running}`, 10_000);
  const starts = world.started.length;
  await world.machines.pass(3_000);
  assertEquals([versions(), world.started.length], [expected, starts], what);
}

const CHANGES: Record<string, [before: JsonObject | null, after: JsonObject, holder?: number]> = {
  "is deployed for the first time": [null, grouped("g")],
  "is added": [{}, grouped("g")],
  "is removed": [grouped("g"), {}],
  "is renamed": [grouped("g"), grouped("h")],
  "runs on the first member": [grouped("g"), grouped("g"), 1],
  "runs on the last member": [grouped("g"), grouped("g"), 3],
  "moves to an earlier member": [grouped("g", 3), grouped("g", 1)],
  "moves to a later member": [grouped("g", 1), grouped("g", 3)],
};

for (const [what, [before, after, holder]] of Object.entries(CHANGES)) {
  Deno.test(`a release is live only if it works, when a group ${what}`, async () => {
    using world = await DeployWorld.of(THREE);
    const copies = (file: JsonObject, version: string) =>
      "groups" in file ? version : `${version} ${version} ${version}`;
    if (before !== null) assertEquals((await world.deploy({ version: "old" }, before)).code, 0);
    if (holder !== undefined) await moveTo(world, holder);

    const { code, out, err } = await world.deploy({ version: "bad", fails: BROKEN }, after);
    assertEquals(code, 1, out);
    assertMatch(
      out,
      before === null ? /failed; no release is live$/ : /failed; release 1 is live$/,
    );
    assertStringIncludes(err, "app of bad broke");
    await assertServing(world, before === null ? "" : copies(before, "old"), "after the failure");

    const fixed = await world.deploy({ version: "new" }, after);
    assertEquals(fixed.code, 0, fixed.err);
    assertEquals(world.running.replace(/\d:/g, ""), copies(after, "new"));
  });
}

Deno.test("a group is tried where it goes when its holder or the master dies", async () => {
  using world = await DeployWorld.of(THREE);
  assertEquals((await world.deploy({ version: "old" }, grouped("g"))).code, 0);
  await moveTo(world, 3);
  world.onWrite = (record) => {
    if (rolloutOf(record)?.members[1]?.state === "switched") world.process(3).silence();
  };
  assertEquals((await world.deploy({ version: "bad", fails: BROKEN }, grouped("g"))).code, 1);
  await assertServing(world, "old", "without the holder");
  world.onWrite = () => {};
  await world.boot(3);

  assertEquals((await world.deploy({ version: "old" }, grouped("g", 3))).code, 0);
  await world.succeed("transfer", "node2");
  world.onWrite = (record) => {
    if (rolloutOf(record)?.members[2]?.state === "switched") world.process(2).kill();
  };
  assertEquals((await world.deploy({ version: "bad", fails: BROKEN }, grouped("g", 1))).code, 1);
  await assertServing(world, "old", "without the master");
});

Deno.test("a group that cannot run fails a deploy, unless it is stopped or its members are down", async () => {
  using world = await DeployWorld.of(THREE);
  assertEquals((await world.deploy({ version: "v1" }, grouped("g", 3))).code, 0);
  world.process(3).kill();
  const away = await world.deploy({ version: "v2" }, grouped("g", 3));
  assertEquals(away.code, 0, away.err);
  assertStringIncludes(away.out, "node3 was away");
  assertStringIncludes(away.out, "Warning: no member was up to try the group g;");
  const anywhere = await world.deploy({ version: "v2" }, grouped("g"));
  assertEquals([anywhere.code, anywhere.out.includes("Warning: no")], [0, false], anywhere.out);
  assertEquals((await world.deploy({ version: "v2" }, grouped("g", 3))).code, 0);
  const listed = await world.succeed("releases", "shop");
  assertStringIncludes(JSON.stringify(listed), "release 4: no member was up to try the group g");
  await world.boot(3);
  await world.runs("3:v2");

  {
    const locked = new ClusterError("LOCKED", "A client holds the lock");
    using _held = inject(HeldLeases.prototype, "lock", () => () => Promise.reject(locked));
    const { err } = await world.deploy({ version: "v4" }, grouped("g", 1));
    assertStringIncludes(err, "The group g could not be tried: no member has kept it running");
  }
  await world.runs("3:v2");

  await world.succeed("stop", "--group", "g");
  const stopped = await world.deploy({ version: "v5" }, grouped("g", 3));
  assertEquals(stopped.code, 0, stopped.err);
});

Deno.test("a member that may not vote fails a deploy only by holding a voter's group", async () => {
  using world = await DeployWorld.of(THREE);
  await world.add(4, "--join", ["--deploys", "--tag", "machine=4"]);
  await world.machines.pass(3_000);
  assertEquals((await world.deploy({ version: "v1" }, grouped("g"), "--approve", "node4")).code, 0);
  await moveTo(world, 4);
  const held = await world.deploy({ version: "bad", fails: BROKEN }, grouped("g"));
  assertEquals(held.code, 1, held.out);
  assertStringIncludes(held.err, "it runs on node4, which has not switched");
  await assertServing(world, "v1", "with the old holder");

  const own = await world.deploy({ version: "bad", fails: BROKEN }, grouped("h", 4));
  assertEquals(own.code, 0, own.err);
  assertStringIncludes(own.out, "node4 was left behind");
});

Deno.test("a member whose list of programs never ends cannot hold up the survey", async () => {
  let pages = 0;
  const call = (_id: string, { body }: { body: JsonObject }) =>
    body["after"] === undefined || ++pages > 1_000
      ? Promise.reject(new ClusterError("TOO_LARGE", "Ask for pages"))
      : Promise.resolve({ programs: [], next: "more" });
  const found = await surveyGroups({ call } as never, { now: () => pages * 100 }, "shop", ["n1"]);
  assertEquals([found.size, pages < 1_000], [0, true]);
});

Deno.test("a changed secret is tried in its group, also if that has moved", async () => {
  using world = await DeployWorld.of(THREE);
  const set = (value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
  await set("right");
  const file = grouped("g", undefined, { secrets: ["KEY"] });
  assertEquals((await world.deploy({ version: "v1" }, file)).code, 0);
  for (const dies of [false, true]) {
    await moveTo(world, 3);
    world.onWrite = (record) => {
      if (dies && rolloutOf(record)?.members[1]?.state === "switched") world.process(3).silence();
    };
    const { code, err } = await set(dies ? "wrong" : "other");
    assertEquals(code, dies ? 1 : 0, err);
    assert(!dies || err.includes("keeps the previous value"), err);
    await assertServing(world, "v1", "after the change");
    assertEquals(world.started.at(-1)?.secrets, { KEY: "other" });
  }
});

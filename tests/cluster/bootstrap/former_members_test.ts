import { assertEquals } from "@std/assert";
import { Signal } from "../../../lib/base/core/mod.ts";
import { ABSENT_MEMBERS, REMOVED_MEMBERS } from "../../../lib/cluster/bootstrap/limits.ts";
import { FormerMembers } from "../../../lib/cluster/bootstrap/mod.ts";
import type { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import type { Run } from "../../support/cli_harness.ts";
import { type MachineProgram, SimulatedMachines } from "../../cli/simulated_machines.ts";
import { assertRun, DeployWorld } from "../../hosting/apps/deploy_world.ts";
import { forgetTheGone } from "./forget_the_gone.ts";

const idOf = (number: number) => `00000000-0000-7000-8000-${String(number).padStart(12, "0")}`;

/** Starts node3 with its old data directory, and waits for it to exit. */
function comeBack(machines: SimulatedMachines, ...flags: string[]): Promise<Run> {
  const own = ["--host", "10.0.0.3", "--name", "node3", "--data", "/data3"];
  return machines.until(machines.start(3, [...own, ...flags]).done);
}

function namesIn(json: string): string[] {
  return JSON.parse(json).members.map(({ name }: { name: string }) => name).sort();
}

Deno.test("a forgotten member stays out of an unsecured cluster, even once all others are new", async () => {
  const machines = new SimulatedMachines();
  const nodes = new Map<number, MachineProgram>();
  const boot = async (at: number, ...flags: string[]) =>
    nodes.set(at, await machines.node(at, ["--data", `/data${at}`, "--insecure", ...flags]));
  const run = (at: number, ...args: string[]) =>
    machines.run([...args, "--clusterip", `10.0.0.${at}`]);
  const restart = async (...all: number[]) => {
    for (const at of all) nodes.get(at)?.process.kill();
    for (const at of all) await boot(at);
    await machines.pass(5_000);
  };
  await boot(1, "--clusterip", "10.0.0.1", "--makeMasterOnError");
  await boot(2, "--clusterip", "10.0.0.1");
  await boot(3, "--clusterip", "10.0.0.1", "--observer");
  await machines.pass(5_000);
  nodes.get(3)?.process.kill();
  await machines.pass(20_000);
  await forgetTheGone(machines);
  await restart(1, 2);
  assertEquals(namesIn((await run(1, "members", "--json")).out), ["node1", "node2"]);

  assertRun(await run(1, "remove", "node9"), 1, 'No member is called "node9"');
  assertRun(await run(1, "remove", idOf(9)), 1, "pass --force");
  assertRun(await run(1, "remove", idOf(9), "--force"), 0);
  assertRun(await run(1, "remove", "node3"), 0, "node3 (10.0.0.3:8001)");
  await forgetTheGone(machines);
  await restart(1, 2);
  assertRun(await comeBack(machines, "--insecure"), 4, "was removed");

  await boot(4, "--clusterip", "10.0.0.2");
  await machines.pass(5_000);
  for (const at of [1, 2]) nodes.get(at)?.process.kill();
  assertRun(await comeBack(machines, "--insecure", "--clusterip", "10.0.0.4"), 4, "was removed");
});

Deno.test("a forgotten voter stays out after the CA is rotated, even with a new token", async () => {
  using world = await DeployWorld.of([[], [], []]);
  const { machines } = world;
  world.process(3).kill();
  await machines.pass(20_000);
  await forgetTheGone(machines);
  assertRun(await world.run("remove", "node3"), 0, "it knew the CA key");
  assertRun(await comeBack(machines), 4, "removed");

  // The end of a rotation drops the removal from the replicated table.
  await world.succeed("ca", "--rotate");
  await forgetTheGone(machines);
  for (const at of [1, 2]) await world.reboot(at);
  await machines.pass(5_000);
  assertEquals(JSON.parse(await world.succeed("status", "--json")).security.removed, 0);
  const token = (await world.succeed("token", "create", "--voter")).match(/muster-1-\S+/)?.[0];
  machines.files.set("/token", `${token}`);
  assertRun(await comeBack(machines, "--token", "@/token"), 4, "was removed");
  assertEquals(namesIn(await world.succeed("members", "--json")), ["node1", "node2"]);
});

/** A record, with what it asks of the member list. */
function played(kept: unknown, isSecured = false) {
  const onChange = new Signal<[unknown]>();
  const steps: unknown[] = [];
  const step = (input: unknown) => steps.push(input);
  const membership = { onChange, step, isSecured, addJoinAnswer: () => {}, record: () => {} };
  const former = new FormerMembers(membership as unknown as MembershipService, kept);
  const tell = (number: number, state: string, removed = false) =>
    onChange.emit({
      member: { id: idOf(number), name: `n${number}`, address: "a:1", state, removed, tags: {} },
    });
  return { former, steps, tell };
}

Deno.test("a removed node that another member let in is removed again", () => {
  const { steps, tell } = played({ removed: [idOf(1)] });
  tell(2, "alive");
  tell(1, "alive");
  assertEquals(steps, [{ type: "remove", node: idOf(1) }]);
});

Deno.test("in a secured cluster, the member that admits a node cannot tell it of removals", () => {
  const { former } = played(undefined, true);
  former.readJoinAnswer({ former: { removed: [idOf(1)], absent: [null, { id: 7 }] } });
  assertEquals(former.toJSON(), undefined);
});

Deno.test("only the latest absent and removed members are kept", () => {
  const { former, tell } = played(undefined);
  for (let number = 0; number <= REMOVED_MEMBERS; number++) {
    tell(number, "left", true);
    tell(10_000 + number, "dead");
  }
  tell(10_000 + REMOVED_MEMBERS, "alive");
  const { former: restarted } = played(former.toJSON());
  assertEquals([restarted.isRemoved(idOf(0)), restarted.isRemoved(idOf(1))], [false, true]);
  assertEquals(restarted.absent.length, ABSENT_MEMBERS - 1);
});

Deno.test("a removed member does not become absent again by what a stale member says", () => {
  const membership = { onChange: new Signal(), addJoinAnswer() {}, isSecured: true };
  const former = new FormerMembers(membership as unknown as MembershipService, {
    removed: [idOf(1)],
  });
  const absent = [1, 2].map((at) => ({ id: idOf(at), name: `node${at}`, address: "10.0.0.1:1" }));
  former.readJoinAnswer({ former: { absent } });
  assertEquals(former.absent, absent.slice(1));
});

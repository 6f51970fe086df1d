import { assertEquals, assertStringIncludes } from "@std/assert";
import { CERTIFICATE_LIFE_MS, CLOCK_SKEW_MS } from "../../../lib/cluster/security/rules/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

const DAY_MS = 86_400_000;

Deno.test("clock skew is reported once, with its size and direction", async () => {
  const cluster = await SecuredWorld.of(1, 1, 5);
  const { node, process } = cluster.member(2);
  const heard: string[] = [];
  node.on((event) => {
    if (event.event === "warning" && event.code === "CLOCK_SKEW") heard.push(event.message);
  });
  process.clock.setWall(CLOCK_SKEW_MS - 5_000);
  await cluster.world.run(15_000);
  assertEquals(heard, []);
  process.clock.setWall(-2 * CLOCK_SKEW_MS);
  await cluster.world.run(30_000);
  assertEquals(heard.length, 1);
  assertStringIncludes(heard[0] ?? "", "is 65 s behind the master's");
});

Deno.test("a member returns although one peer considers its certificate expired", async () => {
  const cluster = await SecuredWorld.of(3, 0, 6);
  cluster.member(1).process.clock.setWall(CERTIFICATE_LIFE_MS + DAY_MS);
  cluster.member(3).process.kill();
  const { node } = await cluster.start(3);
  const isBack = () =>
    cluster.member(2).node.members.some(({ id, state }) => id === node.id && state === "alive");
  await cluster.world.run(10_000);
  assertEquals(isBack(), true);
});

import { assert, assertEquals } from "@std/assert";
import { eventually } from "../support/eventually.ts";
import { LocalCluster } from "../support/local_cluster.ts";

Deno.test("a voter that is needed for a quorum keeps serving while it waits to leave", async () => {
  await using cluster = new LocalCluster();
  const [first, second] = await cluster.start("first", "second");
  assert(first !== undefined && second !== undefined);
  const third = await cluster.joinKillable(first, { name: "third" });
  second.handle("greet", () => "hello");
  const voters = () => first.members.filter(({ role }) => role === "voter").length;
  await eventually("all vote", () => voters() === 2, [first]);
  await eventually(
    "it is known that the second greets",
    () => first.members.some(({ services }) => services.includes("greet")),
    [first],
  );
  // Until the master has done without the one that died, no majority is left without the second.
  await cluster.crash(third);
  const leaving = second.leave();
  for (let call = 0; call < 10; call++) {
    assertEquals(await first.call("greet", null, { node: second.id }), "hello");
  }
  await leaving;
  assertEquals(first.members.find(({ id }) => id === second.id)?.state, "left");
});

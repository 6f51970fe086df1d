import { assertEquals } from "@std/assert";
import { Player, playHere } from "./player.ts";

Deno.test("a run gives the same result, or the same failure, in a worker thread", async () => {
  using player = new Player();
  const run = { name: "machines: crash", seed: 3, nodes: 5 };
  assertEquals(await player.play(run), await playHere(run));
  assertEquals(await player.play({ ...run, name: "peace" }), {
    failure: 'There is no scenario "peace"',
  });
  assertEquals(await player.play(run), await playHere(run));
});

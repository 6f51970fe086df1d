import { assert, assertEquals } from "@std/assert";
import { ClusterError, type JsonObject, type Millis, sleep } from "../../../lib/base/core/mod.ts";
import type { Token } from "../../../lib/cluster/security/mod.ts";
import type { HostProcess } from "../../support/simulation/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

/** For how long somebody guesses, as fast as links can be made. */
const GUESSING_MS: Millis = 10_000;

/** Shows a wrong token again and again; gives what it was told each time. */
async function guess(cluster: SecuredWorld, token: Token, process: HostProcess): Promise<string[]> {
  const { clock } = process;
  const endAt = clock.now() + GUESSING_MS;
  const told: string[] = [];
  for (let number = 0; clock.now() < endAt; number++) {
    const id = `c${String(number).padStart(10, "0")}`;
    const error = await cluster.connect({ ...token, id }, 1, process).catch((error) => error);
    told.push(error instanceof ClusterError ? error.code : "let in");
    await sleep(clock, 20);
  }
  return told;
}

Deno.test("guessing tokens locks no one out, and is reported once a minute", async () => {
  const cluster = await SecuredWorld.of(1, 0, 5);
  const { world } = cluster;
  const { node } = cluster.member(1);
  const warnings: string[] = [];
  node.on((event) => event.event === "warning" && warnings.push(event.message));
  const token = await cluster.token("client", ["client"]);
  const process = cluster.outside();
  // Several at once, as fast as they may.
  const guessing = Promise.all([1, 2, 3, 4].map(() => guess(cluster, token, process)));
  await world.run(GUESSING_MS / 2);
  const startedAt = world.now;
  for (const host of [cluster.outside(), process]) {
    await world.complete(cluster.connect(token, 1, host), 100, "a program that has a token");
  }
  assert(world.now - startedAt < 100);

  const told = (await world.complete(guessing, GUESSING_MS, "guessing")).flat();
  assertEquals(new Set(told), new Set(["TOKEN_INVALID"]));

  const { wrongTokens, wrongTokensFrom } = node.statusView()["security"] as JsonObject;
  assertEquals([wrongTokens, wrongTokensFrom], [told.length, process.host]);
  assertEquals(warnings.length, 1);
  assert(
    warnings[0]?.startsWith(`A wrong token was presented from ${process.host}: `),
    warnings[0],
  );
  await world.run(60_000);
  assertEquals(warnings.length, 2);
  const guessed = `${told.length - 1} wrong tokens were presented, the last from ${process.host}: `;
  assert(warnings[1]?.startsWith(guessed), warnings[1]);
  await world.run(120_000);
  assertEquals(warnings.length, 2);
});

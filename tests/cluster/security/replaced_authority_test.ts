import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { ClusterError, type JsonObject, type Millis } from "../../../lib/base/core/mod.ts";
import { REJOIN_COMPANY_MS } from "../../../lib/cluster/bootstrap/limits.ts";
import { AuthorityKeys } from "../../../lib/cluster/security/mod.ts";
import { type SecuredMember, SecuredWorld } from "../../sim/secured_world.ts";

const DONE_MS: Millis = 20_000;

/** Replaces the authority, and waits until the old one counts no more. */
async function rotate(cluster: SecuredWorld, isStolen: boolean): Promise<void> {
  const { world } = cluster;
  await cluster.operate({ op: "ca-rotate", isStolen });
  const giveUpAt = world.now + DONE_MS;
  let view: JsonObject;
  do {
    await world.run(500);
    view = await cluster.operate({ op: "ca-status" }) as JsonObject;
  } while (view["step"] !== null && world.now < giveUpAt);
  assertEquals(view["step"], null, JSON.stringify(view["awaited"]));
}

/** Why a member ended. */
async function endOf(cluster: SecuredWorld, { node }: SecuredMember): Promise<string | undefined> {
  const withinMs = REJOIN_COMPANY_MS + DONE_MS;
  return (await cluster.world.complete(node.stopped, withinMs, "the end")).error?.code;
}

Deno.test("a member that was away while the authority was replaced comes back by a token, as who it was", async () => {
  const cluster = await SecuredWorld.of(3, 1, 5);
  for (const number of [3, 4]) {
    const { node: { id }, process } = cluster.member(number);
    process.kill();
    await cluster.world.run(5_000);
    // With a stolen key nobody is waited for.
    await rotate(cluster, true);
    assertEquals(await endOf(cluster, await cluster.start(number)), "WRONG_AUTHORITY");
    const token = await cluster.token(number === 3 ? "voter" : "join");
    const back = await cluster.start(number, token);
    assertEquals(back.node.id, id);
    // Its folder wins from now on, whatever token it is started with.
    back.process.kill();
    await cluster.world.run(1_000);
    const again = await cluster.start(number, token);
    await cluster.world.run(5_000);
    assertEquals([again.node.id, again.node.members.length], [id, 4]);
  }
});

Deno.test("a member that is away for a moment is waited for before the old authority is dropped", async () => {
  const cluster = await SecuredWorld.of(3, 1, 6);
  const { world } = cluster;
  cluster.member(4).process.kill();
  await world.run(5_000);
  await cluster.operate({ op: "ca-rotate" });
  await world.run(5_000);
  const { step, awaited } = await cluster.operate({ op: "ca-status" }) as JsonObject;
  assertEquals([step, awaited], ["switched", ["n4"]]);
  const { identity } = await cluster.start(4);
  const { signer } = identity;
  await world.run(DONE_MS);
  assertNotEquals(identity.signer, signer);
  assertEquals((await cluster.operate({ op: "ca-status" }) as JsonObject)["step"], null);
});

Deno.test("when no voter has the authority's key any more, another authority takes its place", async () => {
  const cluster = await SecuredWorld.of(3, 1, 7);
  const { world } = cluster;
  const lost = cluster.member(1).identity.signer;
  const { has, open } = AuthorityKeys.prototype;
  AuthorityKeys.prototype.has = function (record) {
    return record.pin !== lost && has.call(this, record);
  };
  AuthorityKeys.prototype.open = function (record) {
    return record.pin === lost ? undefined : open.call(this, record);
  };
  try {
    await rotate(cluster, false);
    for (const { identity } of cluster.running) assertNotEquals(identity.signer, lost);
    const joined = await cluster.start(5, await cluster.token("join"));
    const isWhole = () => joined.node.members.length === 5;
    assert(await world.runUntil(isWhole, DONE_MS) !== undefined, "it is let in");
  } finally {
    Object.assign(AuthorityKeys.prototype, { has, open });
  }
});

Deno.test("a token lasts while the authority is replaced three times, and not a fourth", async () => {
  const cluster = await SecuredWorld.of(1, 1, 8);
  const { world } = cluster;
  const token = await cluster.token("admin", ["admin"]);
  const machine = await cluster.token("join");
  const use = () => world.complete(cluster.connect(token, 1, cluster.outside()), 2_000, "a link");
  for (const number of [3, 4, 5]) {
    await rotate(cluster, false);
    await use();
    await cluster.start(number, machine);
  }
  await rotate(cluster, false);
  assertEquals((await assertRejects(use, ClusterError)).code, "WRONG_AUTHORITY");
});

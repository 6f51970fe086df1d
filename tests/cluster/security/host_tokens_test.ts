/**
 * Tests, through the CLI of a simulated cluster, that removing a machine revokes the access tokens
 * in its files. A token that may still be needed is only named in the output, for the operator to
 * revoke.
 */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { parseToken } from "../../../lib/cluster/security/mod.ts";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";

/** Creates the `admin.token` that `muster machine` gives a machine. */
async function createMachineToken(cluster: SimulatedCluster, machine: number): Promise<string> {
  const { id } = (await cluster.json(machine, "members")).members
    .find(({ name }: { name: string }) => name === `node${machine}`);
  return cluster.ok(machine, "token", "create", "--role=admin", `--note=admin.token of node ${id}`);
}

/** Whether the cluster still has each token. */
async function areValid(cluster: SimulatedCluster, ...tokens: string[]): Promise<boolean[]> {
  const list = await cluster.ok(2, "token", "list");
  return tokens.map((token) => list.includes(idOf(token)));
}

function idOf(token: string): string {
  return parseToken(token.trim())!.id;
}

Deno.test("a removal revokes the tokens that the host keeps, and no others", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const first = ["admin", "join"].map((name) => cluster.files.get(`/data1/${name}.token`)!);
  cluster.access = ["--token", await cluster.ok(1, "token", "create", "--role=admin")];
  const voter = await cluster.ok(1, "token", "create", "--voter", "--uses=2");
  await cluster.boot(4, "-e", "10.0.0.1", "--token", voter);
  await cluster.stop(4);
  await cluster.boot(4, "--new-admin-token", "/new");
  const fourth = [await createMachineToken(cluster, 4), voter, cluster.files.get("/new")!];
  const second = await createMachineToken(cluster, 2);

  const { err } = await cluster.ask(2, "remove", "node4");
  assertEquals(await areValid(cluster, ...fourth), [false, false, false]);
  for (const token of fourth) assertMatch(err, new RegExp(`Revoked.* ${idOf(token)}`));
  assertEquals(await areValid(cluster, ...first, second), [true, true, true]);
  await cluster.ok(2, "remove", "node1");
  await cluster.ok(2, "ca", "--rotate");
  assertEquals(await areValid(cluster, ...first, second), [false, false, true]);
});

for (const caller of ["that token", "--role=operator", "--role=admin --expires=1h"]) {
  Deno.test(`a removal with ${caller} names the first token, and locks nobody out`, async () => {
    const cluster = await SimulatedCluster.of("secured");
    const first = cluster.files.get("/data1/admin.token")!.trim();
    const own = await cluster.ok(1, "token", "create", "--role=admin");
    if (caller !== "that token") {
      cluster.access = ["--token", await cluster.ok(1, "token", "create", ...caller.split(" "))];
    }
    const advice = new RegExp(`muster token revoke ${idOf(first)}`);
    assertMatch((await cluster.ask(2, "remove", "node1")).err, advice);
    cluster.access = ["--token", first];
    assertMatch((await cluster.ask(2, "ca", "--rotate")).err, advice);
    await cluster.pass(10_000);
    assertEquals(await areValid(cluster, first), [true]);

    cluster.access = ["--token", own];
    assertNotMatch((await cluster.ask(2, "ca", "--rotate")).err, advice);
    assertEquals(await areValid(cluster, first), [false]);
  });
}

Deno.test("a rotation revokes the tokens of voters that a forced new cluster lost", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const tokens = [await createMachineToken(cluster, 2), await createMachineToken(cluster, 3)];
  for (const machine of [1, 2, 3]) cluster.kill(machine);
  await cluster.boot(2, "--force-new-cluster");
  await cluster.pass(5_000);
  assertEquals(await areValid(cluster, ...tokens), [true, true]);
  await cluster.ok(2, "ca", "--rotate");
  assertEquals(await areValid(cluster, ...tokens), [true, false]);
});

Deno.test("a removal names a --join token that other machines may need", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const shared = await cluster.ok(1, "token", "create", "--join", "--uses=2");
  await cluster.boot(4, "-e", "10.0.0.1", "--token", shared);
  const { err } = await cluster.ask(1, "remove", "node4");
  assertMatch(err, new RegExp(`muster token revoke ${idOf(shared)}`));
  assertEquals(await areValid(cluster, shared), [true]);
});

import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import fc from "fast-check";
import {
  ClusterError,
  type Json,
  parsePointer,
  SeededRandom,
  valueAt,
} from "../../../lib/base/core/mod.ts";
import { Route } from "../../../lib/cluster/services/mod.ts";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { failureOf } from "../../support/local_cluster.ts";

const random = new SeededRandom(1);

Deno.test("the first matching rule chooses the variant", () => {
  const rules = [{ equals: [5, null], to: "a" }, { range: [0, 10], to: "b" }, {
    range: ["m", null],
    to: "",
  }];
  const route = new Route("s", { by: "/n", rules });
  const choose = (n: Json) => route.choose({ n }, undefined, random);
  assertEquals([5, null, 0, 9.5, "z"].map(choose), ["s@a", "s@a", "s@b", "s@b", "s"]);
  for (const n of [10, "5", [5], true]) assertThrows(() => choose(n), ClusterError, "No rule");
});

Deno.test("raising a percentage keeps its users", () => {
  const canaries = (percent: number) => {
    const route = new Route("s", { by: "", rules: [{ percent, to: "v2" }], else: "" });
    return new Set(Array(2_000).keys().filter((id) => route.choose(id, undefined, random) !== "s"));
  };
  assert(Math.abs(canaries(10).size - 200) < 40);
  assert(canaries(10).isSubsetOf(canaries(30)));
  assertEquals([canaries(0).size, canaries(100).size], [0, 2_000]);
});

Deno.test("a malformed route is refused by name, and a pointer finds any key", () => {
  const bad = [{}, { percent: 101 }, { percent: "5" }, { range: [2, 1] }, { range: [1, "b"] }, {
    equals: {},
  }, { equal: 1 }];
  for (const rule of bad) {
    assertThrows(
      () => new Route("s", { by: "/n", rules: [{ ...rule, to: "a" }] }),
      ClusterError,
      '"s": rules[0]',
    );
  }
  const rule = fc.dictionary(fc.constantFrom("equals", "range", "percent", "to"), fc.jsonValue());
  fc.assert(
    fc.property(rule, fc.string(), (given, key) => {
      const by = `/${key.replaceAll("~", "~0").replaceAll("/", "~1")}`;
      assertEquals(valueAt({ [key]: 1 }, parsePointer(by)!), 1);
      try {
        new Route("s", { by, rules: [{ to: "a", ...given }] }).choose({}, key, random);
      } catch (error) {
        assert(error instanceof ClusterError, String(error));
      }
    }),
    { seed: 1, numRuns: 500 },
  );
});

Deno.test("routes apply to forwards and to new members; a query names the silent", async () => {
  const cluster = await SimCluster.of(3, 1);
  const { world } = cluster;
  const run = <T>(promise: Promise<T>) => world.complete(promise, 30_000, "a step");
  const { node } = cluster.member(2);
  for (const name of ["s", "s@v2"]) node.handle(name, (_, { service }) => service);
  node.handle("front", (_, context) => context.forward("s"));
  node.handle("hang@v2", () => new Promise(() => {}));
  for (const service of ["s", "hang"]) {
    await run(node.call("muster.route", { op: "set", service, route: { else: "v2" } }));
  }
  await run(node.call("muster.policy", { op: "set", service: "hang", policy: { timeoutMs: 70 } }));
  await world.run(1_000);
  assertEquals(await run(cluster.begin(4).then((joined) => joined.node.call("s"))), "s@v2");
  assertEquals(await run(node.call("front")), "s@v2");
  assertEquals(await run(node.call("s", null, { node: "n2" })), "s");
  assertMatch((await run(failureOf(node.call("hang")))).message, / 70 ms/);

  cluster.member(1).node.handle("s", () => new Promise(() => {}));
  cluster.member(3).node.handle("s", () => "x".repeat(70_000));
  await world.run(1_000);
  const answers = await run(Array.fromAsync(node.query("s", null, { timeoutMs: 100 })));
  assertEquals(answers.map(({ name, reply, error }) => `${name} ${reply ?? error?.code}`), [
    "n2 s",
    "n3 TOO_LARGE",
    "n1 TIMEOUT",
  ]);
});

Deno.test("routes survive a restart of a secured cluster", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.ok(2, "route", "set", "s", '{"else":"v2"}');
  assertMatch((await cluster.ask(2, "route", "set", "s", '{"els":1}')).err, /unknown field "els"/);
  await cluster.stop(1, 2, 3);
  await Promise.all([1, 2, 3].map((machine) => cluster.boot(machine)));
  await cluster.ok(1, "health", "--wait");
  assertMatch((await cluster.ask(3, "call", "s")).err, /s@v2/);
  assertEquals(await cluster.json(3, "route", "list"), {
    routes: [{ service: "s", route: { else: "v2" } }],
  });
  assertEquals((await cluster.json(3, "route", "del", "s")).deleted, true);
});

Deno.test("a member that cannot read the routes refuses the calls they may apply to", async () => {
  const cluster = await SimulatedCluster.of("plain");
  const errorOf = async (machine: number, service: string) =>
    (await cluster.ask(machine, "call", service, "--timeout", "30s")).err;
  await cluster.ok(1, "route", "set", "s", '{"else":"v2"}');
  await cluster.add(4, "join");
  await cluster.pass(2_000);
  for (const machine of [1, 2, 3, 4]) cluster.kill(machine);
  await cluster.boot(4, "--observer");
  await cluster.boot(5, "--observer", "--clusterip", "10.0.0.4");
  for (const machine of [4, 5]) assertMatch(await errorOf(machine, "s"), /not read the routes/);
  assertMatch(await errorOf(4, "other"), /offers/);
  await cluster.pass(120_000);
  for (const machine of [2, 3]) await cluster.boot(machine);
  await cluster.pass(20_000);
  for (const machine of [2, 4, 5]) assertMatch(await errorOf(machine, "s"), /s@v2/);
});

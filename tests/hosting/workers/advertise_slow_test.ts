import { assertEquals, assertStringIncludes } from "@std/assert";
import { SERVICES_PER_NODE } from "../../../lib/base/core/mod.ts";
import { ServiceLists } from "../../../lib/cluster/membership/service_lists.ts";
import type { Json, Node } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { foundSecured } from "../../clients/secured_node.ts";

const WORKER = new URL("./advertising_worker.ts", import.meta.url).pathname;
const command = [Deno.execPath(), "run", "--no-check", WORKER];
const PATIENT = { timeoutMs: 30_000 };

function servicesOf(node: Node, seenBy: Node): readonly string[] {
  return seenBy.members.find(({ id }) => id === node.id)?.services ?? [];
}

Deno.test("calls go only to the workers that advertise their service", async (test) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await node.serve("change", { command, workers: 2, startTimeoutMs: 60_000 });
  const call = (service: string, body: Json = null) => node.call(service, body, PATIENT);
  const owner = await call("change", { advertise: "one" });

  await test.step("the other worker stays free while they queue", async () => {
    const gate = Promise.withResolvers<Json>();
    const withdraw = node.handle("gate", () => gate.promise);
    const queued = Array.from({ length: 5 }, () => call("one", { through: "gate" }));
    assertEquals(await call("change", {}) === owner, false);
    gate.resolve(null);
    assertEquals(await Promise.all(queued), Array(5).fill(owner));
    withdraw();
  });

  await test.step("a name that is invalid or taken is refused alone", async () => {
    node.handle("taken", () => 1);
    for (const advertise of ["taken", "echo", "muster.kv", "two words", "", 5]) {
      assertEquals((await failureOf(call("change", { advertise }))).code, "BAD_REQUEST");
    }
    assertEquals([await call("taken"), await call("one")], [1, owner]);
  });

  await test.step("a service is advertised again while its withdrawal is in flight", async () => {
    await call("one", { withdraw: "one", advertise: "one" });
    assertEquals(await call("one"), owner);
  });

  await test.step("a queued call outlives the withdrawal of its service", async () => {
    const [withdrawn, queued] = [call("one", { withdraw: "one" }), call("one")];
    await withdrawn;
    assertEquals(servicesOf(node, node).includes("one"), false);
    node.handle("one", () => "successor");
    assertEquals(await queued, "successor");
  });

  await test.step("a worker's services end with it", async () => {
    await call("change", { advertise: "two" });
    assertEquals((await failureOf(call("two", { exit: true }))).code, "WORKER_LOST");
    await eventually("it is withdrawn", () => !servicesOf(node, node).includes("two"), [node]);
  });
});

Deno.test("programs share a service while any of them offers it", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const options = { command, services: ["change"], startTimeoutMs: 60_000 };
  const [first, second] = await Promise.all([node.serve("a", options), node.serve("b", options)]);
  const call = (body: Json = null) => node.call("change", body, PATIENT);
  const countPids = async () => new Set([await call(), await call(), await call()]).size;
  assertEquals(await countPids(), 2);

  const gate = Promise.withResolvers<Json>();
  node.handle("gate", () => gate.promise);
  const busy = call({ through: "gate" });
  assertEquals(await countPids(), 1);
  gate.resolve(null);
  await busy;

  await node.serve("c", { ...options, cache: { ttlMs: 1_000 } });
  assertEquals(await countPids(), 2, "a program with another configuration gets no calls");
  await first.stop();
  assertEquals(await countPids(), 1);
  await second.stop();
  assertEquals(servicesOf(node, node).includes("change"), false);
});

Deno.test("a node offers 1,000 services, which members learn outside gossip", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const early = await cluster.join(node);
  const { offer } = ServiceLists.prototype;
  let announcements = 0;
  ServiceLists.prototype.offer = function (services) {
    announcements++;
    offer.call(this, services);
  };
  const program = await node.serve("change", {
    command: [...command, "1000"],
    startTimeoutMs: 60_000,
  }).finally(() => ServiceLists.prototype.offer = offer);
  assertEquals(announcements, 1);
  const late = await cluster.join(node);
  const allSee = (count: number) =>
    eventually(
      `all see ${count} services`,
      () => cluster.nodes.every((each) => servicesOf(node, each).length === count),
      cluster.nodes,
      30_000,
    );
  await allSee(1_001);
  const pid = await early.call("service-999");
  assertEquals(await late.call("service-500"), pid);
  const { served } = await node.call("muster.stats") as { served: Json[] };
  assertEquals(served.length, 1_001);

  // As many as before, so that only the version of the list tells.
  await node.call("change", { withdraw: "service-999", advertise: "other" });
  await eventually("it is replaced", () => servicesOf(node, late).includes("other"), [late]);
  assertEquals(servicesOf(node, late).includes("service-999"), false);

  const stops = Array.from(
    { length: SERVICES_PER_NODE - 1_001 },
    (_, at) => node.handle(`s${at}`, () => 1),
  );
  const full = await failureOf(node.call("change", { advertise: "more" }));
  assertStringIncludes(full.message, `at most ${SERVICES_PER_NODE}`);
  await program.stop();
  await allSee(stops.length);
});

Deno.test("a program with allow advertises only what it may offer", async () => {
  await using cluster = new LocalCluster();
  const node = await foundSecured(cluster);
  await node.serve("change", { command, allow: ["offer:mine*"], startTimeoutMs: 60_000 });
  const pid = await node.call("change", { advertise: "mine" });
  assertEquals(await node.call("mine"), pid);
  assertEquals((await failureOf(node.call("change", { advertise: "other" }))).code, "FORBIDDEN");
});

Deno.test("one worker serves any of its 1,000 services in a transaction", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await node.serve("change", { command: [...command, "1000"], startTimeoutMs: 60_000 });
  await node.transact(async (tx) => {
    const pid = await tx.call("service-999");
    assertEquals([typeof pid, await tx.call("service-500")], ["number", pid]);
  });
});

import { assertEquals } from "@std/assert";
import { sleep } from "../../../lib/base/core/mod.ts";
import { ClusterError, type Middleware } from "../../../lib/mod.ts";
import { SimulatedBank } from "./simulated_bank.ts";

const transactional = true;

Deno.test("transactions with middleware, routes and callbacks", async (t) => {
  const bank = await SimulatedBank.of();
  const [one, two, three] = [bank.node(1), bank.node(2), bank.node(3)];
  const { client } = await bank.client();
  const { clock } = two.life.ports;
  // The first reply for each row cannot be sent, so only the caller knows of the failure.
  const seen = new Set<string>();
  two.handle("lossy", async (row: string, { enlist }) => {
    await (await enlist("a")).query(row);
    return seen.size === seen.add(row).size ? null : NaN;
  }, { transactional });
  for (const name of ["pay", "pay@v2"]) two.handle(name, () => name, { transactional });
  let running = 0;
  two.handle("outer", async (isCallback, context) => {
    if (!isCallback) return await context.call("fan-out");
    running++;
    await sleep(clock, 50);
    return running--;
  }, { transactional });
  three.handle(
    "fan-out",
    (_, context) => Promise.all([context.call("outer", true), context.call("outer", true)]),
    { transactional },
  );
  const route = { rules: [{ percent: 50, to: "v2" }], else: "" };
  await bank.run(one.call("muster.route", { op: "set", service: "pay", route }));
  await bank.world.run(2_000);

  const refuse = () => Promise.reject(new ClusterError("UNAVAILABLE", "looks unstarted"));
  const cases: [string, string, Middleware, number][] = [
    ["repeats a failed call", "lossy", { call: (_, next) => next().catch(() => next()) }, 0],
    ["hides a failure", "lossy", { call: (_, next) => next().catch(() => null) }, 0],
    ["hedges a call", "a", { call: (_, next) => Promise.any([next(), next()]) }, 0],
    ["stops waiting", "a", { call: (_, next) => void next().catch(() => {}) }, 0],
    ["refuses a reply", "a", { call: (_, next) => next().then(refuse) }, 0],
    ["runs the handler twice", "a", { handle: (_, __, next) => next().then(() => next()) }, 0],
    ["replaces a call that never started", "absent", {
      call: (request, next) => next().catch(() => next({ ...request, service: "a" })),
    }, 1],
  ];
  for (const [row, service, middleware, expected] of cases) {
    await t.step(`middleware that ${row} ${expected ? "commits" : "aborts"}`, async () => {
      using _ = { [Symbol.dispose]: (middleware.call ? one : two).use(middleware) };
      const result = one.transact(async (tx) => {
        await tx.call(service, row).catch(() => {});
        await sleep(clock, 200);
      });
      const outcome = await bank.run(result.then(() => "committed", ({ code }) => code));
      assertEquals([outcome, bank.counts(row)[0]], [
        expected ? "committed" : "TX_ABORTED",
        expected,
      ]);
    });
  }

  await t.step("a percentage route sends a transaction's calls to one variant", async () => {
    for (const caller of [one, client]) {
      const { value } = await bank.run(
        caller.transact((tx) => Promise.all(Array.from({ length: 12 }, () => tx.call("pay")))),
      );
      assertEquals(new Set(value).size, 1);
    }
  });

  await t.step("calls back to a waiting participant take turns on its connection", async () => {
    assertEquals((await bank.run(one.transact((tx) => tx.call("outer", false)))).value, [1, 1]);
  });
});

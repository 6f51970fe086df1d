import { assertEquals } from "@std/assert";
import { branchId } from "../../lib/transactions/protocol/mod.ts";
import { SimulatedBank } from "./simulated_bank.ts";

Deno.test("a branch that a worker reports as open keeps its transaction's timeout", async () => {
  const bank = await SimulatedBank.of();
  const node = bank.node(1);
  for (const end of ["commit", "abort"] as const) {
    const { id, tx } = await bank.ask({ op: "begin", timeoutMs: 300_000 });
    await bank.run(node.call("a", `row to ${end}`, { tx }));
    const open = [branchId(id, 0)];
    const request = { op: "recover", program: "p", store: "s", prepared: [], open, finished: [] };
    const report = () =>
      bank.run(node.call<{ abort: string[] }>("muster.tx-master", { request }, { node: node.id }));
    assertEquals((await report()).abort, []);
    await bank.world.run(20_000);
    await bank.ask({ op: end, id });
    assertEquals((await report()).abort, end === "abort" ? open : []);
  }
  assertEquals(bank.a.rows, ["row to commit"]);
});

import { assert, assertEquals } from "@std/assert";
import { type Taken, tokenOf } from "../../../../lib/messaging/queues/table/mod.ts";
import { Table } from "./table.ts";

/** The rows of a mailbox that are read to send that many signals, and then to consume them. */
function rowsRead(signals: number): number {
  const table = new Table();
  table.state.apply(table.state.appliedIndex + 1, { type: "workflows-enable" }, "workflows");
  const { mailbox } = table.catalog.journal;
  const range = mailbox.range.bind(mailbox);
  let count = 0;
  mailbox.range = (...given) => {
    const rows = range(...given);
    count += rows.length;
    return rows;
  };
  const [id] = table.put({});
  for (let value = 0; value < signals; value++) table.apply("signal", { id, name: "go", value });
  assertEquals(mailbox.size, signals);
  const { consumer } = table.apply("open");
  for (let cursor = 0; cursor < signals; cursor++) {
    const { jobs } = table.apply<Taken>("take", { consumer, cursor, max: 1, workflows: true });
    const waits = [{ type: "wait", name: `${cursor}`, signal: "go" }];
    table.settle(tokenOf(jobs[0]!.hold), "park", { waits });
  }
  assertEquals(mailbox.size, 0);
  return count;
}

Deno.test("the work for a signal does not grow with the mailbox", () => {
  const [few, many] = [rowsRead(60), rowsRead(600)];
  assert(many <= 11 * few, `${few} rows for 60 signals, but ${many} for 600`);
});

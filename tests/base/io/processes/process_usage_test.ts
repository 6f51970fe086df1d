import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { processUsage, usageOf } from "../../../../lib/base/io/processes/process_usage.ts";
import { parsePs } from "../../../../lib/base/io/processes/process_table.ts";
import { played } from "../../../support/played_runtime.ts";

Deno.test("without /proc, memory and time of a group are the sums of its processes", async () => {
  const text = [
    "      1       1   9000 00:01:00",
    "    100     100   1000 00:00:02",
    "    101     100    500 01:00:00",
    "    102     100     24 2-00:00:00",
    "    300     300      1 1-02:03:04.5",
    "    200     200      8      0:01.50",
    "    201       1     77 00:00:00",
    "nonsense",
    "",
  ].join("\n");
  assertEquals(
    await usageOf(parsePs(text), [100, 200, 300]),
    new Map([
      [100, { residentBytes: 1_524 * 1_024, cpuMs: 2_000 + 3_600_000 + 172_800_000 }],
      [200, { residentBytes: 8 * 1_024, cpuMs: 1_500 }],
      [300, { residentBytes: 1_024, cpuMs: 86_400_000 + 7_200_000 + 180_000 + 4_500 }],
    ]),
  );
});

Deno.test("where ps may not be run, is not there or is another, that is the reason", async () => {
  const told = async () => (await assertRejects(() => processUsage([1]), ClusterError)).message;
  const cannot = "Cannot measure the memory of programs: ";
  {
    using _permissions = played(Deno.permissions, { querySync: () => ({ state: "prompt" }) });
    assertEquals(await told(), `${cannot}that needs the permission --allow-run=ps`);
  }
  const outcomes: [output: () => Promise<unknown>, why: string][] = [
    [() => Promise.reject(new Error("no such file")), "no such file"],
    [() => Promise.resolve({ success: false }), "it does not support -axo"],
  ];
  for (const [output, why] of outcomes) {
    using _system = played(Deno, {
      Command: function (this: { output: unknown }) {
        this.output = output;
      },
    });
    assertEquals(await told(), `${cannot}ps does not run here: ${why}`);
  }
});

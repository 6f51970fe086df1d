import { Buffer, isUtf8 } from "node:buffer";
import { assertEquals, assertStringIncludes } from "@std/assert";
import fc from "fast-check";
import type { Json } from "../../lib/mod.ts";
import { failureOf } from "../support/local_cluster.ts";
import { watchForcedPath } from "../hosting/workers/direct/forced_path.ts";
import { buildWithSanitizers } from "../support/clients/c_build.ts";
import { testWith } from "./conformance.ts";
import type { Ability } from "../support/clients/language.ts";
import { NEEDS, WORKER_CASES } from "./worker_cases.ts";
import { WorkerHost } from "./worker_host.ts";

/** This worker uses `muster_serve`; `c_client_slow_test.ts` has one that advertises. */
const LACKS: (Ability | undefined)[] = ["NUL", "half pairs", "advertising"];
const SEEDED = { seed: 1, numRuns: 200 };

testWith(["cc", "cJSON"], "a C worker conforms under ASan and UBSan", async (folder, test) => {
  await buildWithSanitizers("worker.c", `${folder}/worker`);
  const worker = [`${folder}/worker`];
  const env = { ASAN_OPTIONS: `detect_stack_use_after_return=1:log_path=${folder}/report` };
  const language = { name: "C", interpreter: "cc", worker, env, hasDirectPath: true };
  using path = watchForcedPath();
  await using host = await WorkerHost.start(language);

  await test.step("any JSON value comes back unchanged", async () => {
    const edges = [0.1 + 0.2, 2 ** 53 - 1, 2 ** 60, 5e-324, Number.MAX_VALUE, "\\u0000"];
    assertEquals(await host.call("same", edges), edges);
    for (const text of fc.sample(fc.json({ stringUnit: "grapheme" }), SEEDED)) {
      const value: Json = JSON.parse(text);
      assertEquals(await host.call("same", value), value);
    }
  });

  await test.step("a string that C cannot hold is refused, not cut", async () => {
    for (const body of ["a\0b", { "\\\0": 1 }, "\ud83c", "\udfbb\ud83c"]) {
      assertEquals((await failureOf(host.call("same", body))).code, "BAD_REQUEST");
    }
    host.node.handle("nul", () => "a\0b");
    assertEquals(await host.call("ask", { service: "nul" }), { code: "BAD_MESSAGE" });
  });

  await test.step("only a reply that cannot be sent is marked as invalid", async () => {
    assertEquals((await failureOf(host.call("no-json"))).details?.["invalidReply"], "no-json");
    const error = await failureOf(host.call("bad-details", { code: "ODD", message: "odd" }));
    assertEquals([error.code, error.details?.["invalidReply"]], ["HANDLER_FAILED", undefined]);
  });

  await test.step("only valid UTF-8 is sent", async () => {
    const program = await host.node.serve("from-bytes", { command: worker, env });
    const lead = fc.constantFrom(0x41, 0x80, 0xc1, 0xc2, 0xe0, 0xed, 0xf0, 0xf4, 0xf5);
    const rest = fc.array(fc.constantFrom(0x41, 0x80, 0x8f, 0x90, 0xa0), { maxLength: 3 });
    for (const sample of fc.sample(fc.tuple(lead, rest), SEEDED)) {
      const bytes = Buffer.from(sample.flat());
      const reply = host.call("from-bytes", [...bytes], { node: host.node.id });
      if (isUtf8(bytes)) assertEquals(await reply, bytes.toString());
      else assertStringIncludes((await failureOf(reply)).message, "Cannot send a string");
    }
    await program.stop();
  });

  await test.step("a signal to the process does not interrupt a handler", async () => {
    const program = await host.node.serve("sleep-through-signals", { command: worker, env });
    assertEquals(await host.call("sleep-through-signals", null, { node: host.node.id }), 0);
    await program.stop();
  });

  for (const [name, check] of Object.entries(WORKER_CASES)) {
    if (LACKS.includes(NEEDS[name])) continue;
    // Leaks are reported on a normal exit, which the case that crashes the worker would prevent.
    if (name.includes("its call is lost")) await host.program.reload();
    await test.step(name, () => check(host));
  }
  await path.check(test);
  const reports = [...Deno.readDirSync(folder)].filter(({ name }) => name.startsWith("report"));
  assertEquals(reports.map(({ name }) => Deno.readTextFileSync(`${folder}/${name}`)), []);
});

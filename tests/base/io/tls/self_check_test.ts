import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { checkRuntime } from "../../../../lib/base/io/tls/self_check.ts";

Deno.test("this runtime tells members from strangers, and older ones are refused by name", async () => {
  await checkRuntime();
  await checkRuntime("3.0.0");
  for (const version of ["2.8.3", "1.99.0"]) {
    const error = await assertRejects(() => checkRuntime(version), ClusterError);
    assertEquals(error.code, "NOT_PERMITTED");
    assertEquals(error.message.includes(version), true);
  }
});

import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json } from "../../../lib/base/core/mod.ts";
import { ServedCall, type ServiceChooser } from "../../../lib/base/rpc/mod.ts";

Deno.test("a call is abandoned once, for the first reason, which later readers see, too", () => {
  const call = new ServedCall("s", "n", 1_000, null);
  const told: string[] = [];
  call.onAbandoned = ({ code }) => told.push(code);
  assertEquals([call.isAbandoned, call.abandonedBy], [false, undefined]);
  for (const code of ["TIMEOUT", "CANCELLED"] as const) {
    call.abandon(new ClusterError(code, "over"));
  }
  assertEquals([call.isAbandoned, call.abandonedBy, told], [true, "TIMEOUT", ["TIMEOUT"]]);
  assertEquals([call.signal.aborted, call.signal.reason.code], [true, "TIMEOUT"]);
  const waiting = new ServedCall("s", "n", 1_000, null);
  assertEquals([waiting.signal.aborted, waiting.signal === waiting.signal], [false, true]);
});

Deno.test("a handler's own calls go through the chooser, within the call that it serves", async () => {
  const asked: unknown[] = [];
  const chooser = {
    callWithin: (...of: unknown[]) => {
      asked.push(of);
      return Promise.resolve("chosen" as Json);
    },
  } as unknown as ServiceChooser;
  const call = new ServedCall("s", "n", 1_000, null, undefined, chooser);
  const options = { timeoutMs: 5 };
  assertEquals(await call.call("other", 1, options), "chosen");
  assertEquals(asked, [[call, "other", 1, options]]);
  assertThrows(() => new ServedCall("s", "n", 1_000, null).call("other"), Error, "can make them");
});

import { assertEquals } from "@std/assert";
import { type Json, OPERATE_NEEDS, SEE_NEEDS } from "../../../lib/base/core/mod.ts";
import { Workers } from "../../../lib/hosting/workers/mod.ts";

Deno.test("a caller that may see the cluster sees its programs, and not what they write", () => {
  const none = {} as never;
  const needs = new Workers(none, none, none, none, none).services["muster.serving"]?.needs;
  const of = (request: Json) => needs?.(request);
  assertEquals(of({ op: "ps" }), SEE_NEEDS);
  for (const request of [{ op: "logs" }, { op: "stop", program: "a" }]) {
    assertEquals(of(request), OPERATE_NEEDS);
  }
});

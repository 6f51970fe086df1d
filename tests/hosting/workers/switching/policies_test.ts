import { assertEquals } from "@std/assert";
import { type Version, withTrial } from "../../../../lib/hosting/workers/switching/mod.ts";

Deno.test("when all programs stop, one with a private port outlasts its possible clients", () => {
  const old = [{ name: "cache", tcp: { port: 16_379 } }, { name: "web" }]
    .map((plan) => ({ plan: { ...plan, after: [], supervision: {} } }) as unknown as Version);
  const retired = withTrial(old, [], "none").stages
    .map((stage) => stage.flatMap((task) => task.type === "retire" ? task.version.plan.name : []));
  assertEquals(retired.filter((names) => names.length > 0), [["web"], ["cache"]]);
});

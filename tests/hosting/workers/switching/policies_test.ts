import { assertEquals } from "@std/assert";
import { readServices } from "../../../../lib/hosting/workers/configuration/mod.ts";
import { Switch, type Version, withTrial } from "../../../../lib/hosting/workers/switching/mod.ts";

Deno.test("when all programs stop, one with a private port outlasts its possible clients", () => {
  const old = [{ name: "cache", tcp: { port: 16_379 } }, { name: "web" }]
    .map((plan) => ({ plan: { ...plan, after: [], supervision: {} } }) as unknown as Version);
  const retired = withTrial(old, [], "none").stages
    .map((stage) => stage.flatMap((task) => task.type === "retire" ? task.version.plan.name : []));
  assertEquals(retired.filter((names) => names.length > 0), [["web"], ["cache"]]);
});

Deno.test("by default, a new version is watched for as long as it took to start", () => {
  const watchMsOf = (startMs: number, fields: object, isApplication = true) => {
    const file = { programs: { web: { command: "web", ...fields } } };
    const version = { plan: readServices(file, isApplication)[0]!, idle: undefined };
    const machine = new Switch(withTrial([], [version], "health"));
    let now = 0;
    const steps = machine.handle(now, { type: "tick" });
    for (let step = steps.shift(); step?.type !== "commit"; step = steps.shift()) {
      if (step === undefined) now = machine.nextDeadline()!;
      else if (step.type === "start") now += startMs;
      steps.push(...machine.handle(now, step ? { type: "done", step } : { type: "tick" }));
    }
    return now - startMs;
  };
  const http = { port: 80 };
  const starts = [500, 45_000, 600_000];
  assertEquals(starts.map((ms) => watchMsOf(ms, { http })), [10_000, 45_000, 120_000]);
  assertEquals(watchMsOf(45_000, { http, minHealthyMs: 2_000 }), 2_000);
  // A worker that serves calls first gets a second beside the old ones, also outside a deploy.
  assertEquals([watchMsOf(500, {}), watchMsOf(500, {}, false)], [11_000, 1_000]);
});

/** What the plan of a project's restore may change before the operator has agreed. */
import { assertRejects } from "@std/assert";
import type { ProjectRun } from "../../../../lib/cli/commands/project/project_run.ts";
import { planRestore } from "../../../../lib/cli/commands/project/restore_plan.ts";

const STOPPED_SERVER = {
  name: "pg-shop-db",
  live: 1,
  releases: [{ number: 1, kind: "postgres" }],
  members: [],
  privatePorts: [{ port: 15_432 }],
  volumes: [{ name: "data", replication: { copies: [{ role: "stopped" }] } }],
};

Deno.test("a stopped server is not started without consent", async () => {
  const run = {
    session: { ask: () => Promise.resolve(STOPPED_SERVER), clock: performance, say() {} },
    args: { isOn: () => false, sourceOf: () => "", text: () => undefined },
    context: {},
    apps: [STOPPED_SERVER],
  } as unknown as ProjectRun;
  await assertRejects(() => planRestore(run, {}, []), Error, "This would start pg-shop-db");
});

/** What the plan of a project's restore may change before the operator has agreed. */
import { assertNotMatch, assertRejects } from "@std/assert";
import { AppSession } from "../../../../lib/cli/commands/apps/mod.ts";
import type { ProjectRun } from "../../../../lib/cli/commands/project/project_run.ts";
import { planRestore } from "../../../../lib/cli/commands/project/restore_plan.ts";
import { DISK_SERVICE } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { FailoverClient } from "../../../../lib/messaging/client/mod.ts";
import { assertRun, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";
import { runAnswering } from "../undeploy/answer_prompt.ts";

const ACCESS = ["--clusterip", "10.0.0.1", "--token", "@/data1/admin.token"];
const STOPPED_SERVER = {
  name: "pg-shop-db",
  live: 1,
  releases: [{ number: 1, kind: "postgres" }],
  members: [],
  placement: [],
  privatePorts: [{ program: "pg-shop-db/postgres", port: 15_432 }],
  volumes: [{ name: "data", replication: { copies: [{ role: "stopped" }] } }],
};

Deno.test("a stopped server is not started without consent", async () => {
  const run = {
    session: { ask: () => Promise.resolve(STOPPED_SERVER), clock: performance, say() {} },
    args: { isOn: () => false, sourceOf: () => "", text: () => undefined },
    context: {},
    apps: [STOPPED_SERVER],
  } as unknown as ProjectRun;
  await assertRejects(() => planRestore(run, {}), Error, "This would start pg-shop-db");
});

Deno.test("a declined restore says that it has started the server", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }, { name: "pg-shop-db", project: "shop" }), 0);
  // Simulated machines have no PostgreSQL, restic or df.
  using _server = inject(
    AppSession.prototype,
    "ask",
    (ask) =>
      async function (this: AppSession, ...args: Parameters<typeof ask>) {
        const reply = await ask.apply(this, args);
        if (args[0].op === "list") return { apps: [{ ...STOPPED_SERVER, project: "shop" }] };
        return args[0].op === "show" ? STOPPED_SERVER : reply;
      } as typeof ask,
  );
  const volumes = [{ app: "shop-web", volume: "files", member: "node1", bytes: 0 }];
  const result = { run: { id: "1", startedAt: 0 }, volumes, replays: [], warnings: [] };
  using _backups = inject(
    FailoverClient.prototype,
    "askMaster",
    (askMaster) =>
      function (this: FailoverClient, ...args) {
        return args[0] === "muster.backups"
          ? Promise.resolve({ result })
          : askMaster.apply(this, args);
      },
  );
  using _disk = inject(
    FailoverClient.prototype,
    "call",
    (call) =>
      function (this: FailoverClient, request) {
        const isDisk = request.service === DISK_SERVICE.name;
        return isDisk ? Promise.resolve({ disks: [] }) : call.call(this, request);
      },
  );

  const args = ["volume", "restore", "--project", "shop", ...ACCESS];
  const run = await runAnswering(world, args, ["y", "n"]);
  assertRun(run, 1, "Cancelled", "shop: no data was replaced, but pg-shop-db has been started");
  assertNotMatch(run.out + run.err, /nothing (was|has) changed/);
});

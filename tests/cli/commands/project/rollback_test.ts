/** What a project's rollback says about a replicated server, which it never changes. */
import { AppSession } from "../../../../lib/cli/commands/apps/mod.ts";
import { assertRun, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";

Deno.test("a rollback of secrets warns that the server keeps its password", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }, { name: "shop-web", project: "shop" }), 0);
  // A new password gives the client a new release, but not the server.
  const web = { name: "shop-web", project: "shop", live: 2, releases: [] };
  const server = { ...web, name: "pg-shop-db", releases: [{ number: 2, kind: "postgres" }] };
  const change = { deploy: 1, at: 0, from: 1, to: 2 };
  const replies: Record<string, object> = {
    "list": { apps: [web, server] },
    "plan-undo": { secrets: ["DATABASE_URL"] },
  };
  using _replies = inject(
    AppSession.prototype,
    "ask",
    (ask) =>
      async function (this: AppSession, ...args: Parameters<typeof ask>) {
        const reply = replies[args[0].op] ?? await ask.apply(this, args);
        if (args[0].op !== "project") return reply;
        const { apps } = reply as { apps: object[] };
        return { ...reply, apps: apps.map((app) => ({ ...app, change })) };
      } as typeof ask,
  );

  const run = await world.run("rollback", "--project", "shop", "--dry-run");
  assertRun(run, 0, "with the earlier DATABASE_URL", "pg-shop-db keeps its current password");
});

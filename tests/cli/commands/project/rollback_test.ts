/** A project's rollback never changes a replicated server, so its clients must still log in. */
import { assertNotMatch } from "@std/assert";
import { AppSession } from "../../../../lib/cli/commands/apps/mod.ts";
import { SECRETS_SERVICE } from "../../../../lib/hosting/secrets/mod.ts";
import { assertRun, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";

Deno.test("a rollback does not return to secrets from before the server's password", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }, { name: "shop-web", project: "shop" }), 0);
  const releases = [{ number: 1, deployedAt: 100 }];
  const change = { deploy: 1, at: 0, from: 1, to: 2 };
  const redirect = { program: "shop-db/db", server: "pg-shop-db", since: 200 };
  const undo = { secrets: ["DATABASE_URL"] };
  const replies: Record<string, object> = {
    "list": { apps: [{ name: "shop-web", project: "shop", live: 2, releases }] },
    "plan-undo": undo,
  };
  using _replies = inject(
    AppSession.prototype,
    "ask",
    (ask) =>
      async function (this: AppSession, ...args: Parameters<typeof ask>) {
        const reply = replies[args[0].op] ?? await ask.apply(this, args);
        if (args[0].op !== "project") return reply;
        const { apps } = reply as { apps: object[] };
        const db = { name: "shop-db", volumes: [], redirect };
        return { ...reply, apps: [...apps.map((app) => ({ ...app, change })), db] };
      } as typeof ask,
  );
  let secrets: object[] = [];
  using _secrets = inject(
    SECRETS_SERVICE,
    "call",
    (call) => (() => Promise.resolve({ secrets })) as typeof call,
  );
  const rollBack = (setAt?: number) => {
    secrets = setAt === undefined ? [] : [{ name: "REPLICATED_PASSWORD", setAt }];
    return world.run("rollback", "--project", "shop", "--dry-run");
  };

  assertRun(await rollBack(300), 1, "pg-shop-db has got a new password", "muster rollback APP");
  const moved = await rollBack(150);
  assertRun(moved, 0, "with the earlier DATABASE_URL");
  assertNotMatch(moved.out + moved.err, /password/);
  assertRun(await rollBack(), 0, "pg-shop-db keeps its current password");
  undo.secrets = [];
  assertRun(await rollBack(300), 0, "returns from release 2 to 1");
});

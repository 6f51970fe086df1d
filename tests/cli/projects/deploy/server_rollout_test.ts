/** What a deploy that fails while it changes a server leaves for the next one. */
import { assertEquals, assertRejects } from "@std/assert";
import type { Deployment } from "../../../../lib/cli/projects/deploy/deployment.ts";
import {
  compareServers,
  isReplicated,
  type PlannedServer,
  withRecord,
} from "../../../../lib/cli/projects/deploy/server_plan.ts";
import { rollOutServer } from "../../../../lib/cli/projects/deploy/server_rollout.ts";
import type { ProjectView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { convert } from "../convert/examples.ts";

const VIEW = {
  apps: [
    { name: "shop-db", redirect: { program: "shop-db/db", server: "pg-shop-db" } },
    { name: "pg-shop-db", live: { release: 1 } },
  ],
} as unknown as ProjectView;

Deno.test("after a failed change of a server, undoing the edit is a change too", async () => {
  const withPassword = (POSTGRES_PASSWORD: string) =>
    convert({
      services: { db: { image: "postgres:17", environment: { POSTGRES_PASSWORD } } },
      options: { db: { replicated: true } },
    });
  const earlier = withPassword("a");
  const deployment = storingOnly(withRecord(earlier.applications.find(isReplicated)!).secrets);
  const changeToEarlier = async () =>
    (await compareServers(deployment, earlier, VIEW)).get("shop-db");
  assertEquals(await changeToEarlier(), undefined);

  const edited = withPassword("b").applications.find(isReplicated)!;
  const planned = {
    ...edited,
    service: edited.server.service,
    change: "settings",
  } as PlannedServer;
  await assertRejects(() => rollOutServer(deployment, deployment.session, planned), Error, "Lost");
  assertEquals(await changeToEarlier(), "settings");
});

/** A cluster that stores and compares secrets, and fails every other request. */
function storingOnly(stored: Readonly<Record<string, string>>): Deployment {
  const call = ({ body }: { body: { op: string; values: typeof stored } }) => {
    const added = Object.keys(body.values).filter((name) => body.values[name] !== stored[name]);
    if (body.op === "stage") stored = body.values;
    return { added };
  };
  const session = {
    client: { askTogether: (_: unknown, ask: (member: object) => unknown) => ask({ call }) },
    ask: () => Promise.reject(new Error("Lost")),
  };
  return {
    args: { isOn: () => false },
    project: { name: "shop" },
    session,
  } as unknown as Deployment;
}

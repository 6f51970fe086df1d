import { assertEquals, assertMatch } from "@std/assert";
import { connect, type Json } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";

Deno.test({
  name: "queues and their role actions are NOT_READY while a released voter is in the cluster",
  ignore: !HAS_RELEASES,
  async fn() {
    await using released = new ProcessCluster(await mainOf("be12f763"));
    await using cluster = new LocalCluster();
    const founded = Promise.withResolvers<{ admin: string; voter: string }>();
    const node = await cluster.found({ name: "new", secure: true, onTokens: founded.resolve });
    const { admin, voter } = await founded.promise;
    const security = (body: Json) =>
      node.call<{ token: string }>("muster.security", body, { node: node.id });
    await cluster.join(node, {
      token: (await security({ op: "token-create", kind: "voter" })).token,
    });
    const old = await released.start("old", node, "--token", voter);
    await old.voters(3);
    await using viaOld = await connect({ clusterip: [old.address], token: admin });
    const queues = (body: Json) => node.call("muster.queue", body, { node: node.id });
    const putRole = () => security({ op: "role-put", name: "producer", rules: ["enqueue:mail"] });
    const assertNotReady = async (...requests: Promise<unknown>[]) => {
      for (const { code, message } of await Promise.all(requests.map(failureOf))) {
        assertEquals(code, "NOT_READY", message);
        assertMatch(message, /\bold\b/);
      }
    };

    await assertNotReady(
      queues({ op: "create", queue: "mail" }),
      queues({ op: "put", queue: "mail", jobs: [{ body: 1 }] }),
      viaOld.queue("mail").create(),
      putRole(),
    );
    // The old voter has applied every entry: it can lead, and has the same roles.
    await security({ op: "role-put", name: "reader", rules: ["read:*"] });
    const roles = async () =>
      Object.keys((await security({ op: "role-list" }) as unknown as { roles: object }).roles);
    const before = await roles();
    const master = await node.transfer("old");
    await eventually("the old voter leads", () => node.master === master, [node]);
    assertEquals(await roles(), before);
    await assertNotReady(queues({ op: "create", queue: "mail" }));

    await released.leave(old);
    await node.queue("mail").create();
    await putRole();
  },
});

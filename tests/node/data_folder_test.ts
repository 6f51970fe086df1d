import { assert, assertEquals } from "@std/assert";
import { openDataFolder } from "../../lib/base/io/disk/mod.ts";
import { join } from "../../lib/mod.ts";
import { failureOf } from "../support/local_cluster.ts";

Deno.test("an embedded node stores its state in its data directory, and restarts with it", async () => {
  const data = await Deno.makeTempDir({ prefix: "muster-data-" });
  try {
    const first = await join({ port: 0, clusterip: [], makeMasterOnError: true, data });
    await first.kv.put("k", { n: 1 });
    const { id, cluster } = first;
    await first.leave();
    const second = await join({ port: 0, clusterip: [], data });
    assertEquals([second.id, second.cluster], [id, cluster]);
    assertEquals((await second.kv.get("k"))?.value, { n: 1 });
    await second.leave();
  } finally {
    await Deno.remove(data, { recursive: true });
  }
});

Deno.test("an invalid data directory is refused before anything starts", async () => {
  for (const options of [{ data: "" }, { forceNewCluster: true }]) {
    const refused = await join({ port: 0, clusterip: [], ...options }).then(
      () => 0,
      (error) => error,
    );
    assert(refused instanceof TypeError, `${refused}`);
  }
  const file = await Deno.makeTempFile();
  const error = await failureOf(join({ port: 0, clusterip: [], data: `${file}/inside` }));
  assertEquals(error.code, "STORE_FAILED");
  await Deno.remove(file);
});

Deno.test("the directory of a secured cluster, or of its backup, is never silently opened unsecured", async () => {
  const table: [identity: object, insecure: boolean, says: string][] = [
    [{ restored: { isSecured: true } }, false, "from a backup of a secured cluster"],
    [{ certified: {} }, true, "to a secured cluster"],
  ];
  for (const [identity, insecure, says] of table) {
    const data = await Deno.makeTempDir({ prefix: "muster-data-" });
    const store = await openDataFolder(data, { waits: () => {} });
    store.saveIdentity({ ...identity });
    store.close();
    const options = { port: 0, clusterip: [], makeMasterOnError: true, data, insecure };
    const refused = await join(options).then((node) => node.leave(), (error) => error);
    assert(refused instanceof TypeError && refused.message.includes(says), `${refused}`);
    await Deno.remove(data, { recursive: true });
  }
});

Deno.test({
  name: "a missing permission for the data directory is named, without a prompt",
  permissions: { net: true, read: false, write: false },
  async fn() {
    const error = await failureOf(join({ port: 0, clusterip: [], data: "/nowhere/data" }));
    assertEquals(error.code, "NOT_PERMITTED");
    assert(error.message.includes("--allow-read=/nowhere/data"), error.message);
    assert(error.message.includes("--allow-write=/nowhere/data"), error.message);
  },
});

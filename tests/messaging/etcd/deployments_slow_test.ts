import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../../lib/base/core/mod.ts";
import { EtcdEngine } from "../../../lib/messaging/etcd/engine/mod.ts";
import { HttpEtcdClient } from "../../../lib/base/io/etcd/mod.ts";
import { acquireLock, kvClientOf } from "../../../lib/cluster/state/mod.ts";
import { Child } from "../../support/child.ts";
import { WHY_NO_ETCD } from "../../support/etcd_server.ts";
import { freePorts } from "../../support/free_ports.ts";
import { RealEngines } from "./engine/real_engines.ts";

Deno.test(`Muster works however etcd is deployed${WHY_NO_ETCD}`, {
  ignore: WHY_NO_ETCD !== "",
}, async (t) => {
  await using engines = await RealEngines.start(1, { "max-request-bytes": `${10 * 2 ** 20}` });
  const direct = kvClientOf(engines.first);

  await t.step("with a raised --max-request-bytes", async () => {
    for (let n = 0; n < 24; n++) await direct.put(`large/${n}`, "x".repeat(500_000));
    const options = { fromRevision: 1, signal: AbortSignal.timeout(30_000) };
    let count = 0;
    for await (const { events } of direct.watch({ prefix: "large/" }, options)) {
      if ((count += events.length) >= 24) break;
    }
    assertEquals(count, 24);
  });

  await t.step("the first tokens exist when a secured node prints ready", async () => {
    const data = await Deno.makeTempDir({ prefix: "muster-etcd-" });
    const node = new Child([
      ...[Deno.execPath(), "run", "--allow-all", import.meta.resolve("../../../main.ts")],
      ...["--myport", "0", "--secure", "--makeMasterOnError", "--data", data],
      ...["--state", `etcd://${engines.etcd.addresses}`],
    ]);
    try {
      await node.printed(/^ready /m);
      const files = [...Deno.readDirSync(data)].map(({ name }) => name);
      assertEquals(files.filter((name) => name.endsWith(".token")).sort(), [
        "admin.token",
        "join.token",
      ]);
    } finally {
      await node.kill();
      await Deno.remove(data, { recursive: true });
    }
  });

  await t.step("behind grpc-proxy", async () => {
    const address = `127.0.0.1:${freePorts(1)[0]}`;
    const flags = [`--endpoints=${engines.etcd.addresses}`, `--listen-addr=${address}`];
    await using _proxy = new Deno.Command("etcd", {
      args: ["grpc-proxy", "start", ...flags, `--advertise-client-url=${address}`],
      stdout: "null",
      stderr: "null",
    }).spawn();
    const client = new HttpEtcdClient({ endpoints: [address] });
    const { clock } = engines;
    const engine = new EtcdEngine({ client, clock, random: new SeededRandom(3), prefix: "" });
    try {
      await engine.start();
      const kv = kvClientOf(engine);
      const keys = [..."abcdefgh"];
      const { revision } = await kv.put("start", 0);
      const options = { fromRevision: revision + 1, signal: AbortSignal.timeout(30_000) };
      // The proxy merges watches of one key, and then writes their headers itself.
      const seen = [...keys, ...keys].map(async (key) => {
        for await (const { events } of kv.watch(key, options)) return events[0]?.key;
        return undefined;
      });
      const lock = await acquireLock(engines.first, "job");
      const waiting = acquireLock(engine, "job");
      for (const key of keys) await direct.put(key, 1);
      assertEquals(await Promise.all(seen), [...keys, ...keys]);
      await lock.release();
      assertEquals(await (await waiting).release(), true);
    } finally {
      engine.stop();
      client.close();
    }
  });
});

/**
 * Tests, on a real node, the lifetime of the etcd-compatible store that a program gets with `etcd:
 * true`. A new store has revision 1 and each write adds 1, so the revision shows whether the store
 * was kept.
 */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { Host } from "../host.ts";

/** Writes a key, and prints the store's revision. */
const PUT = `
post() { curl -s -H "Authorization: $token" -d "$2" "http://$MUSTER_ETCD/v3/$1"; }
token=$(post auth/authenticate "$(jq -n '{name: env.MUSTER_APP, password: env.MUSTER_ETCD_PASSWORD}')" | jq -r .token)
post kv/put '{"key": "cHJpdmF0ZQ=="}' | jq -ej .header.revision`;

Deno.test(
  "a store survives a restart and an undeploy, but is deleted with its volume",
  NEEDS_BUBBLEWRAP,
  () =>
    Host.with(async (host) => {
      await host.start("--isolate");
      host.write("db/put", PUT);
      const script = 'trap "sh put; exit" TERM; echo "password $MUSTER_ETCD_PASSWORD."; ' +
        "sleep infinity & wait";
      const main = { command: ["sh", "-c", script], protocol: "none", etcd: true, minHealthyMs: 0 };
      await assertRejects(
        () => host.deploy("db", { programs: { main } }),
        Error,
        'needs "volumes"',
      );
      const deploy = () =>
        host.deploy("db", { programs: { main }, volumes: { data: { path: "d" } } });
      const put = async () => Number(await host.shell("db", "sh put"));
      // Waits until the program has started `count` times, and returns the password as it is
      // logged.
      const started = (count: number) =>
        host.shown("logs db", new RegExp(`(?:password (.+)\\.[^]*){${count}}`));
      await deploy();
      assert(!/[\da-f]{64}/.test(await started(1)), "The password is masked");
      assertEquals(await put(), 2);
      assertStringIncludes(await host.muster(`backup ${host.folder}/backup`), "Patroni's keys");

      // The program writes once more as its node stops, as Patroni does to give up the leader key.
      await host.cluster.leave(host.node);
      await host.start("--isolate");
      await started(2);
      assertEquals(await put(), 4);

      await host.muster("undeploy db");
      await deploy();
      assertEquals(await put(), 6);
      await host.muster("undeploy db");
      await host.muster("volume delete db/data");
      await deploy();
      assertEquals(await put(), 2);
    }),
);

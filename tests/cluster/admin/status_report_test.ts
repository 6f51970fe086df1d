import { assertEquals } from "@std/assert";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { type ShownNode, type ShownParts, statusOf } from "../../../lib/cluster/admin/mod.ts";
import { startNode } from "../../../lib/node/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const ALONE = { port: 0, join: [], makeMasterOnError: true };

Deno.test("status keeps its field layout, and each component adds its own section", async () => {
  const silent = { name: "silent" };
  const idle = { name: "idle", status: () => null };
  const busy = { name: "busy", status: () => ({ jobs: 3 }) };
  const node = await startNode(systemPorts(), ALONE, undefined, undefined, {
    more: [silent, idle, busy],
  });
  const { consensus, members, links, calls, ...rest } = node.statusView();
  await node.leave();
  assertEquals(Object.keys(rest), [
    ...["id", "name", "address", "version", "cluster", "phase", "master", "term", "voters"],
    ...["copies", "disks", "notes", "health", "services", "tags", "profile", "uptimeMs"],
    ...["counters", "clusterVersion", "policies", "routes", "events", "idle", "busy"],
  ]);
  assertEquals([rest["idle"], rest["busy"]], [null, { jobs: 3 }]);
  assertEquals(members, { alive: 1, suspect: 0, dead: 0, left: 0, guest: 0 });
  assertEquals(links, { open: 0, members: 0, watchers: 0 });
  assertEquals((calls as { made: number }).made, 0);
  const { state, ...agreement } = consensus as Record<string, unknown>;
  assertEquals(Object.keys(agreement), [
    ...["role", "term", "commitIndex", "appliedIndex", "lastIndex", "lag"],
  ]);
  assertEquals((state as { keys: number }).keys, 0);
});

Deno.test("status tells what holds now: notes of a member alone, the state where it is, the time since the start", () => {
  const clock = new ManualClock();
  clock.time = 5_000.4;
  const node = { self: {}, ports: { clock }, startedAt: 2_000, options: {} };
  const section = (name: string, status: object | null) => ({ name, status: () => status });
  const shown = (cluster: string | undefined, ...sections: object[]) => {
    const parts = {
      ...{ all: sections, connections: { size: 3 }, peers: { connected: 2 } },
      ...{ rpc: { registry: { names: [] } }, membership: { cluster }, admin: { watchers: 1 } },
      consensus: { view: { term: 4 }, leader: "a", counts: { copies: 3, disks: 2 } },
      leader: { notes: () => ["of voters"], voterNames: () => [] },
      disk: { notes: () => [] },
      hold: { notes: () => [] },
      ...{ others: { notes: () => ["of others"] }, outOfFiles: { notes: () => ["of files"] } },
    };
    return statusOf(node as unknown as ShownNode, parts as unknown as ShownParts);
  };
  const [log, state] = [section("consensus", { lag: 0 }), section("state", { keys: 1 })];
  const member = shown("c", log, state);
  assertEquals([member["uptimeMs"], member["copies"], member["disks"]], [3_000, 3, 2]);
  assertEquals(member["consensus"], { lag: 0, state: { keys: 1 } });
  assertEquals(member["notes"], ["of voters", "of others", "of files"]);
  assertEquals(member["links"], { open: 3, members: 2, watchers: 1 });
  assertEquals(shown("c", log, section("state", null))["consensus"], { lag: 0 });
  const joining = shown(undefined, section("consensus", null), state);
  assertEquals([joining["notes"], joining["consensus"]], [["of others", "of files"], null]);
  const elsewhere = shown("c", state, section("engine", { kind: "etcd" }));
  assertEquals([elsewhere["engine"], "copies" in elsewhere], [{ kind: "etcd" }, false]);
});

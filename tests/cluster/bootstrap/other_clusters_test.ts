import { assertEquals, assertStringIncludes } from "@std/assert";
import { type Address, type ClusterId, OCCUPANT_REDIAL_MS } from "../../../lib/base/core/mod.ts";
import { OTHER_CLUSTER_TOLD_MS, OTHER_CLUSTERS } from "../../../lib/cluster/bootstrap/limits.ts";
import { OtherClusters } from "../../../lib/cluster/bootstrap/other_clusters.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";

const OWN = { host: "127.0.0.1", advertise: undefined, name: undefined, insecure: false };

/** What a node of the cluster 1, which listens at port 8001, knows of others, and warns of. */
function meeting(startedAs: object = {}, isDurable = false) {
  const clock = new ManualClock();
  const warnings: string[] = [];
  const members = [{ id: idOf(7), name: "eve", address: "10.0.0.7:8001", state: "dead" }];
  const context = {
    ports: { clock },
    self: { address: "10.0.0.1:8001" },
    store: { isDurable },
    events: { emit: ({ message }: { message: string }) => void warnings.push(message) },
  };
  const membership = {
    cluster: idOf(1),
    members: () => members,
    member: (id: string) => members.find((member) => member.id === id),
  };
  const local = { ownAddress: { bound: "127.0.0.1:8001" } };
  const all = { ...OWN, ...startedAs };
  const others = new OtherClusters(context as never, membership as never, all, local as never);
  const dialledBy = (cluster: number, address = "10.0.0.9:8001") =>
    others.dialled({ cluster: idOf(cluster) as ClusterId, node: { address } } as never);
  return { clock, warnings, members, others, dialledBy };
}

Deno.test("warnings about a foreign cluster are rate-limited, and its note lasts while it keeps dialling", () => {
  const { clock, warnings, others, dialledBy } = meeting();
  dialledBy(2);
  dialledBy(2, "10.0.0.8:8001");
  assertEquals([warnings.length, others.notes().length], [1, 1]);
  assertStringIncludes(others.notes()[0] ?? "", "--clusterip 10.0.0.9:8001,10.0.0.8:8001");
  clock.time = 2 * OCCUPANT_REDIAL_MS - 1;
  assertEquals(others.notes().length, 1);
  dialledBy(2);
  clock.time += 2 * OCCUPANT_REDIAL_MS - 1;
  assertEquals(others.notes().length, 1, "it was met again");
  clock.time += 1;
  assertEquals([others.notes(), warnings.length], [[], 1]);
  clock.time = OTHER_CLUSTER_TOLD_MS;
  dialledBy(2);
  assertEquals(warnings.length, 2);
});

Deno.test("only the most recently seen foreign clusters are noted", () => {
  const { others, dialledBy } = meeting();
  for (let cluster = 2; cluster < OTHER_CLUSTERS + 2; cluster++) dialledBy(cluster);
  dialledBy(2);
  dialledBy(99);
  const noted = others.notes().join();
  assertEquals(others.notes().length, OTHER_CLUSTERS);
  assertEquals([2, 3, 99].map((cluster) => noted.includes(idOf(cluster))), [true, false, true]);
});

Deno.test("a node of another cluster where a member was is noted until a member is there again", () => {
  const { warnings, members, others } = meeting();
  others.answered(idOf(7) as never, "10.0.0.7:8001", undefined);
  const [told = ""] = warnings;
  assertStringIncludes(
    told,
    "At 10.0.0.7:8001, where eve was, a node of another cluster is listening",
  );
  assertStringIncludes(told, "muster --myport 8001 --clusterip 10.0.0.1:8001");
  assertEquals(others.notes(), [told]);
  members.push({ id: idOf(8), name: "bob", address: "10.0.0.7:8001", state: "alive" });
  assertEquals(others.notes(), []);
  others.answered(idOf(9) as never, "10.0.0.9:8001", idOf(3) as ClusterId);
  assertStringIncludes(warnings[1] ?? "", `a node of another cluster, ${idOf(3)}, is listening`);
});

Deno.test("the suggested rejoin command keeps the node's flags, except those for joining", () => {
  const advertise: Address = { host: "10.0.0.1", port: 8001 };
  const table: [startedAs: object, isDurable: boolean, flags: string][] = [
    [{}, false, "muster --myport 8001 --clusterip"],
    [{ host: "0.0.0.0", insecure: true }, false, "--myport 8001 --host 0.0.0.0 --insecure --cl"],
    [
      { advertise, name: "ada" },
      true,
      "--advertise 10.0.0.1:8001 --name ada --data EMPTY_DIRECTORY",
    ],
  ];
  for (const [startedAs, isDurable, flags] of table) {
    const { warnings, dialledBy } = meeting(startedAs, isDurable);
    dialledBy(2);
    assertStringIncludes(warnings[0] ?? "", flags);
  }
});

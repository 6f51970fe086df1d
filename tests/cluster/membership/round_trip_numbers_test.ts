import { assert, assertEquals } from "@std/assert";
import { readMemberMetrics } from "../../../lib/base/wire/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

Deno.test("round-trip times of live members are reported in seconds, by name", async () => {
  await using cluster = new LocalCluster();
  const [ada, bob] = await cluster.start("ada", "bob");
  assert(ada !== undefined && bob !== undefined);
  const isProbed = () => ada.members.some(({ roundTripMs }) => roundTripMs !== undefined);
  await eventually("bob is probed", isProbed, [ada]);
  const { samples } = readMemberMetrics(await ada.call("muster.metrics", null, { node: ada.id }));
  const trips = samples.filter(({ name }) => name === "muster_round_trip_seconds");
  assertEquals(trips.map(({ labels }) => labels["name"]), ["bob"]);
  const [trip] = trips;
  assert(Number(trip?.value) > 0 && Number(trip?.value) < 1, `${trip?.value} s`);
});

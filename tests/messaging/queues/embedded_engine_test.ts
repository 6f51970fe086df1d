import { FailoverClient, remoteQueues } from "../../../lib/messaging/client/mod.ts";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { checkQueueEngine } from "./engine_compliance.ts";

Deno.test("the embedded queue engine complies, reached through a follower", async (t) => {
  await using cluster = new LocalCluster();
  const [, follower] = await cluster.start("a", "b", "c");
  await using client = await FailoverClient.connect(systemPorts(), [
    parseAddress(follower!.address),
  ]);
  await checkQueueEngine(t, remoteQueues(client));
});

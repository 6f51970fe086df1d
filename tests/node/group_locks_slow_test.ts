/** Tests that a client cannot block a singleton program by taking its lock, `group/NAME`. */
import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { connect } from "../../lib/mod.ts";
import { EtcdServer, WHY_NO_ETCD } from "../support/etcd_server.ts";
import { inFolder } from "../support/in_folder.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../support/release.ts";
import { SecuredCluster } from "../support/secured_cluster.ts";

const SERVICES = {
  programs: { beat: { command: ["cat"], protocol: "plain", singleton: true, minHealthyMs: 0 } },
};
const LOCK = "group/beat";

/** Runs the scenario. The singleton is in bob's services file, so the master does not know it. */
async function checkSingleton(folder: string, ...flags: string[]): Promise<void> {
  const services = ["--services", `${folder}/services.json`];
  Deno.writeTextFileSync(`${folder}/services.json`, JSON.stringify(SERVICES));
  await using site = new SecuredCluster(folder, ...flags);
  await site.found();
  await site.join("bob", "--join", ...services);
  await site.until("ps", /beat#1 +bob/);
  await site.ok("stop beat");
  const token = await site.ok("token create --role client");
  await using viaBob = await connect({ clusterip: site.nodes.get("bob")!.address, token });
  await assertRejects(() => viaBob.lock(LOCK), Error, "does not let you operate group/beat");
  await using _own = await viaBob.lock(`${LOCK}/own`);

  // The master grants the lock, but starting the singleton revokes the client's lease.
  await using viaMaster = await connect({ clusterip: site.first.address, token });
  const taken = await viaMaster.lock(LOCK, { ttlMs: 3_000 });
  await site.ok("start beat");
  assertMatch(await site.ok("ps"), /beat#1 +bob/);
  assertEquals((await taken.lost).code, "LEASE_NOT_FOUND");
  assertMatch(await site.ok("locks"), /group\/beat\/own/);
  if (!HAS_RELEASES || flags.length > 0) return;

  // A member of the last release must use the same lock, so that the singleton never runs twice.
  await using released = new ProcessCluster(await mainOf(LAST_RELEASE));
  await released.start(
    "old",
    site.first,
    "--token",
    await site.ok("token create --join"),
    ...services,
  );
  await site.until("ps", /beat +old +.*waiting/);
  await site.ok("stop beat --node bob");
  await site.until("ps", /beat#1 +old/);
  await site.ok("start beat --node bob");
  assertNotMatch(await site.ok("ps"), /beat#1 +bob/);
}

if (!HAS_RELEASES) {
  Deno.test.ignore("a singleton beside a released member (needs git's history)", () => {});
}

Deno.test("a client cannot block a singleton, but a released member that runs it does", () =>
  inFolder((folder) => checkSingleton(folder)));

Deno.test("with etcd, a client cannot keep a singleton from starting", {
  ignore: Boolean(WHY_NO_ETCD),
}, async () => {
  await using etcd = await EtcdServer.start();
  await inFolder((folder) =>
    checkSingleton(folder, "--state", `etcd://${etcd.addresses.join()}/a`)
  );
});

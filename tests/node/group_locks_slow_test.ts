/** Tests that a client cannot block a singleton program by taking its lock, `group/NAME`. */
import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { connect } from "../../lib/mod.ts";
import { EtcdServer, WHY_NO_ETCD } from "../support/etcd_server.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../support/release.ts";
import { SecuredCluster } from "../support/secured_cluster.ts";

const SERVICES = {
  programs: { beat: { command: ["cat"], protocol: "plain", singleton: true, minHealthyMs: 0 } },
};
const LOCK = "group/beat";

/** Writes the services file, and returns the flags that name it. */
function writeServices(folder: string): string[] {
  Deno.writeTextFileSync(`${folder}/services.json`, JSON.stringify(SERVICES));
  return ["--services", `${folder}/services.json`];
}

/** Runs the scenario. The singleton is in bob's services file, so the master does not know it. */
async function checkSingleton(folder: string, ...flags: string[]): Promise<void> {
  const services = writeServices(folder);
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
}

Deno.test("a client cannot keep a singleton from starting", () =>
  inFolder((folder) => checkSingleton(folder)));

Deno.test("a singleton never runs on this and on the last release at once", {
  ignore: !HAS_RELEASES,
}, () =>
  inFolder(async (folder) => {
    const services = writeServices(folder);
    await using site = new SecuredCluster(folder);
    // The old member comes first: a cluster that this version founds would refuse it.
    site.cluster.mains.set("ada", await mainOf(LAST_RELEASE));
    await site.found(...services);
    await site.until("ps", /beat#1 +ada/);
    await site.join("bob", "--join", ...services);
    await site.until("ps", /beat +bob +.*waiting/);
    await site.ok("stop beat --node ada");
    await site.until("ps", /beat#1 +bob/);
    await site.ok("start beat --node ada");
    assertNotMatch(await site.ok("ps"), /beat#1 +ada/);
  }));

Deno.test("with etcd, a client cannot keep a singleton from starting", {
  ignore: Boolean(WHY_NO_ETCD),
}, async () => {
  await using etcd = await EtcdServer.start();
  await inFolder((folder) =>
    checkSingleton(folder, "--state", `etcd://${etcd.addresses.join()}/a`)
  );
});

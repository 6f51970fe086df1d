// Release 82234e66 is two releases behind, so it and this version must not work together.
import { assertMatch, assertNotEquals, assertNotMatch } from "@std/assert";
import { Child, MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";
import { runCommand } from "../support/versioned_node.ts";

const options = { ignore: !HAS_RELEASES };
const UPGRADE_IT = /joining node is from a Muster before 0\.8\.0.*upgrade it/s;
const UPGRADE_NODES = /upgrade every node to 0\.8\.0 first.*or stop them all/s;

/** Checks that a node of the version `main` exits with this message, and is no member. */
async function assertCannotJoin(site: VersionedCluster, main: string, why: RegExp): Promise<void> {
  const token = (await site.ok("token create --voter")).trim();
  const place = ["--name", "grace", "--myport", "0", "--data", `${site.folder}/grace`];
  const access = ["--clusterip", site.first.address, "--token", token];
  const node = new Child([Deno.execPath(), "run", "-qA", main, ...place, ...access]);
  const { code, err } = await node.ended();
  assertMatch(err, why);
  assertNotEquals(code, 0);
  assertNotMatch(await site.ok("members --all"), /grace/);
}

async function assertCommandFails(
  site: VersionedCluster,
  main: string,
  why: RegExp,
): Promise<void> {
  const access = ["--clusterip", site.first.address, "--token", site.admin];
  const { code, err } = await runCommand(main, ["kv", "put", "color", "red", ...access]);
  assertMatch(err, why);
  assertNotEquals(code, 0);
  assertNotMatch(await site.ok("kv list"), /color/);
}

Deno.test(
  "a node and a command of 82234e66 are refused, with the way to upgrade",
  options,
  () =>
    inFolder(async (dir) => {
      const released = await mainOf("82234e66");
      await using site = new VersionedCluster(dir, MAIN);
      await site.found();
      await assertCannotJoin(site, released, UPGRADE_IT);
      await assertCommandFails(site, released, UPGRADE_IT);
    }),
);

Deno.test(
  "this version's node and command refuse a cluster of 82234e66",
  options,
  () =>
    inFolder(async (dir) => {
      await using site = new VersionedCluster(dir, await mainOf("82234e66"));
      await site.found();
      await assertCannotJoin(site, MAIN, UPGRADE_NODES);
      await assertCommandFails(site, MAIN, UPGRADE_NODES);
    }),
);

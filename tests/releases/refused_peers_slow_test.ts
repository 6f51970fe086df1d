// Release 82234e66 is two releases behind, so it and this version must not work together. The last
// release must not open what this version has stored after an upgrade.
import { assertMatch, assertNotEquals, assertNotMatch } from "@std/assert";
import { Child, MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../support/release.ts";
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

Deno.test(
  "the last release refuses a backup with a shared directory, and a member without the log",
  options,
  () =>
    inFolder(async (dir) => {
      const released = await mainOf(LAST_RELEASE);
      await using site = new VersionedCluster(dir, MAIN, "--isolate=false");
      await site.found();
      await site.join("grace", "--join");
      await site.until("status --verbose --json", /"current":9/);
      const deploy = (hookTimeoutMs: number) => {
        const idle = { command: ["sleep", "999"], protocol: "none", minHealthyMs: 0 };
        const directory = site.write("shop", { hookTimeoutMs, programs: { idle } });
        return site.ok(`deploy ${directory} --approve grace`);
      };
      await deploy(1_000);
      assertMatch(await deploy(2_000), /Not restarted: idle/);
      await site.backUp();
      const restore = ["restore", "--from", `${dir}/repository`, "--data", `${dir}/restored`];
      assertMatch((await runCommand(released, restore)).err, /newer/);

      await site.cluster.leave(site.nodes.get("grace")!);
      const place = ["--name", "grace", "--myport", "0", "--data", `${dir}/grace`, "--deploys"];
      const node = new Child([Deno.execPath(), "run", "-qA", released, ...place]);
      assertMatch((await node.ended()).err, /applications .* are from a newer version of Muster/);
      await site.start("grace", site.first);
      await site.until("ps", /shop\/idle#1 +grace +ready/);
    }),
);

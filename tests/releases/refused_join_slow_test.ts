import { assertEquals, assertStringIncludes } from "@std/assert";
import { inFolder } from "../support/in_folder.ts";
import { MAIN } from "../support/main_module.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "./versioned_cluster.ts";

Deno.test("version 0.6.0 cannot join a cluster that uses a field of 0.7.0, except as an observer", {
  ignore: !HAS_RELEASES,
}, () =>
  inFolder(async (folder) => {
    await using site = new VersionedCluster(folder, MAIN);
    await site.found();
    const programs = { app: { command: "sleep 600", protocol: "none", minHealthyMs: 100 } };
    await site.ok(`deploy ${site.write("shop", { project: "store", programs })}`);
    const old = await mainOf("cdff3962");
    const token = await site.ok("token create --voter");
    const flags = ["--myport", "0", "--data", `${folder}/grace`, "--token", token.trim()];
    const args = ["run", "-q", "-A", old, ...flags, "--clusterip", site.first.address];
    const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
    const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assertEquals(success, false);
    assertStringIncludes(output, "too old for this cluster, which uses features of Muster 0.7.0");
    assertEquals(JSON.parse(await site.ok("members --json --all")).members.length, 1);

    const observer = await site.ok("token create --join");
    site.main = old;
    await site.start("alan", site.first, "--token", observer);
  }));

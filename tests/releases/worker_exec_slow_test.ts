// Release 82234e66 has no `exec --worker`, and must not run such a command in a new sandbox.
import { assertMatch } from "@std/assert";
import { inFolder } from "../support/in_folder.ts";
import { MAIN } from "../support/main_module.ts";
import { runProgram } from "../support/process_cluster.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "./versioned_cluster.ts";

Deno.test(
  "exec --worker names a member of 82234e66, at either hop",
  { ignore: !HAS_RELEASES },
  () =>
    inFolder(async (dir) => {
      await using site = new VersionedCluster(dir, await mainOf("82234e66"));
      await site.found();
      site.main = MAIN;
      await site.join("grace", "--voter");
      for (const through of site.nodes.values()) {
        const access = ["--clusterip", through.address, "--token", site.admin];
        const words = ["exec", "shop", "--worker", "--node", "ada", ...access, "--", "true"];
        const { err } = await runProgram(MAIN, ...words);
        assertMatch(err, /ada runs a version without --worker: upgrade it/);
      }
    }),
);

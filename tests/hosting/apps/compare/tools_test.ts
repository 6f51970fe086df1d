import { assertEquals, assertMatch } from "@std/assert";
import { PUBLISH } from "../../../../lib/hosting/apps/compare/tools.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";

Deno.test("what a program creates during a fetch is neither replaced nor followed", () =>
  inFolder(async (folder) => {
    const shell = (script: string) => outputOf(["sh", "-ec", script], folder);
    await shell(`mkdir -p data/kept outside/deep stage/kept stage/linked/deep
      for file in kept/new kept/taken linked/a linked/deep/b; do echo old >stage/$file; done
      echo live >data/kept/taken; ln -s ../outside data/linked
      echo old >stage/kept/dangling; ln -s absent data/kept/dangling`);
    const publish = new Deno.Command("bash", { args: ["-c", PUBLISH, "stage"], cwd: folder });
    const { code, stderr } = await publish.output();
    assertEquals(code, 1);
    assertMatch(new TextDecoder().decode(stderr), /\btaken\b/);
    const found = await shell("grep -r . data outside | sort");
    assertEquals(found.trim(), "data/kept/new:old\ndata/kept/taken:live");
    await shell("rm -r stage/*; mkdir stage/linked; echo old >stage/linked/a");
    const blocked = await publish.output();
    assertEquals([blocked.code, new TextDecoder().decode(blocked.stderr)], [1, "linked/a\n"]);
  }));

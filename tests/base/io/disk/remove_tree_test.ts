import { assertEquals } from "@std/assert";
import { inFolder, namesIn } from "../../../support/in_folder.ts";

const MODULE: string = import.meta.resolve("../../../../lib/base/io/disk/remove_tree.ts");

Deno.test("a tree is removed whatever the node's PATH and permissions", async () => {
  const settings: [permission: string, env: Record<string, string>][] = [
    ["--allow-run", { PATH: "/nowhere" }],
    // With such a variable, the runtime starts nothing from a list.
    ["--allow-run=sh", { LD_LIBRARY_PATH: "/nowhere" }],
    ["--deny-run", {}],
  ];
  for (const [permission, env] of settings) {
    await inFolder(async (cwd) => {
      Deno.mkdirSync(`${cwd}/tree/inner`, { recursive: true });
      const script = `import { removeTree } from "${MODULE}"; await removeTree("tree");`;
      Deno.writeTextFileSync(`${cwd}/main.js`, script);
      const args = ["run", "--no-config", "-RW", permission, "main.js"];
      const { stderr } = await new Deno.Command(Deno.execPath(), { args, cwd, env }).output();
      assertEquals(namesIn(cwd), ["main.js"], new TextDecoder().decode(stderr));
    });
  }
});

import { assertEquals, assertMatch } from "@std/assert";
import { PROOFS } from "../../scripts/prove/runner/proofs.ts";
import { runProof } from "../../scripts/prove/runner/run.ts";
import { inFolder, namesIn } from "../support/in_folder.ts";

Deno.test("a proof passes only if all its runs do, and only a pass is resumed", () =>
  inFolder(async (folder) => {
    Deno.writeTextFileSync(`${folder}/exit.sh`, 'echo "exits with $1" >&2; exit "$1"');
    const prove = async (proof: object, flags = {}) => {
      const options = { scripts: folder, results: folder, isShort: false, resumes: true, ...flags };
      const { outcome, detail } = await runProof("it", { script: "exit.sh", ...proof }, options);
      return `${outcome}: ${detail.replace(folder, "")}`;
    };
    const needs = ["sh", "no-such-tool", "/no/such.h"];
    assertEquals(await prove({ needs }), "not run: needs no-such-tool, /no/such.h");
    const failing = { runs: ["0", "3", "0"], short: ["0"] };
    assertEquals(await prove(failing), "failed: /it.log");
    assertMatch(Deno.readTextFileSync(`${folder}/it.log`), /with 0\n.*\nexits with 3\n$/);
    assertEquals(await prove(failing, { isShort: true }), "passed: ");
    assertEquals(await prove(failing), "passed: earlier");
    assertEquals(await prove(failing, { resumes: false }), "failed: /it.log");
    assertEquals(await prove(failing), "failed: /it.log");
  }));

Deno.test("an unknown name is refused, also behind --", async () => {
  const main = import.meta.resolve("../../scripts/prove/runner/main.ts");
  const args = ["run", "-A", main, "--", "no-such-proof"];
  assertEquals((await new Deno.Command(Deno.execPath(), { args }).output()).code, 2);
});

Deno.test("every script in scripts/prove is listed, unless it only measures", () => {
  const directory = new URL("../../scripts/prove/", import.meta.url).pathname;
  const measurements = ["idle.ts", "restart.ts", "state_scale.ts", "watched.ts"];
  const hasUsage = (name: string) =>
    new RegExp(`deno run (-A|--allow-all) .*prove/${name}`)
      .test(Deno.readTextFileSync(directory + name));
  const scripts = namesIn(directory)
    .filter((name) => name.endsWith(".sh") || (name.endsWith(".ts") && hasUsage(name)));
  const listed = new Set(Object.values(PROOFS).map(({ script }) => script));
  assertEquals(scripts, [...listed, ...measurements].sort());
});

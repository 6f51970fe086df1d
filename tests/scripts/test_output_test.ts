// Tests how the test runner shortens the output of `deno test`, and decides whether a batch (a
// group of test files that it runs together) has passed.
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { runBatch } from "../../scripts/dev/test_batch.ts";
import { failuresIn, totalOf } from "../../scripts/dev/test_output.ts";
import { inFolder } from "../support/in_folder.ts";

const TESTS = `
  Deno.test("passes despite HANDLER_FAILED", () => console.log("noise"));
  Deno.test("breaks", () => { throw new Error("the cause"); });
`;

Deno.test("the short output has each failure with its cause, and the summary", () =>
  inFolder(async (cwd) => {
    Deno.writeTextFileSync(`${cwd}/a_test.js`, TESTS);
    Deno.writeTextFileSync(`${cwd}/b_test.js`, 'throw new Error("while loading");');
    for (const FORCE_COLOR of ["", "1"]) {
      const options = { args: ["test", "--no-config"], cwd, env: { FORCE_COLOR } };
      const { stdout } = await new Deno.Command(Deno.execPath(), options).output();
      const lines = new TextDecoder().decode(stdout).split("\n");
      const short = failuresIn(lines).join("\n");
      assertMatch(short, /^breaks .*FAILED/);
      assertMatch(short, /the cause[^]*while loading[^]*1 passed \| 2 failed/);
      assertNotMatch(short, /passes|noise/);
      assertEquals(totalOf([lines, [], lines]), "2 passed, 4 failed, 0 ignored");
    }
  }));

Deno.test("a batch fails if one of its files exits or is killed while it loads", () =>
  inFolder(async (directory) => {
    const files = [`${directory}/a_test.js`, `${directory}/b_test.js`] as const;
    Deno.writeTextFileSync(files[0], 'Deno.test("passes", () => {});');
    const { signal } = new AbortController();
    const options = { directory, flags: [], env: {}, isLowPriority: false, signal };
    for (const code of ["", "Deno.exit(0)", 'Deno.kill(Deno.pid, "SIGKILL")']) {
      Deno.writeTextFileSync(files[1], code);
      const { hasPassed, lines } = await runBatch(files, options);
      assertEquals(hasPassed, code === "", lines.join("\n"));
    }
  }));

Deno.test("the short output has an early exit, even if many tests pass after it", () => {
  const note = "exited from outside any test";
  const passes = Array<string>(20).fill("passes ... ok (1ms)");
  assertEquals(failuresIn([note, ...passes, "ok | 20 passed | 0 failed (20ms)"])[0], note);
});

Deno.test("the runner prints two lines for passing tests, and exits", async () => {
  const { code, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "scripts/dev/test.ts", "--shard=1/5000"],
    signal: AbortSignal.timeout(60_000),
  }).output();
  assertMatch(new TextDecoder().decode(stdout), /^Running 1 .*\nTests ok: [1-9].*\n$/);
  assertEquals(code, 0);
});

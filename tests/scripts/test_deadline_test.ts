// Tests the time limit that the test runner, `scripts/dev/test.ts`, puts on `deno test`.
import { assertEquals, assertMatch } from "@std/assert";
import { enforceDeadline } from "../../scripts/dev/test_deadline.ts";
import { inFolder } from "../support/in_folder.ts";

const HANGING_TEST = `Deno.test("hangs", () => {
  setInterval(() => console.log("waiting"), 10);
  return new Promise(() => {});
});`;

Deno.test("a test run that hangs fails at its deadline, and names the pending test", () =>
  inFolder(async (cwd) => {
    Deno.writeTextFileSync(`${cwd}/hanging_test.js`, HANGING_TEST);
    const options = { args: ["test"], cwd, env: { NO_COLOR: "1" }, stdout: "piped" as const };
    await using run = new Deno.Command(Deno.execPath(), options).spawn();
    const deadline = new AbortController();
    const ended = enforceDeadline(run, deadline.signal);
    let output = "";
    for await (const text of run.stdout.pipeThrough(new TextDecoderStream())) {
      output += text;
      if (output.includes("waiting")) deadline.abort();
    }
    await ended;
    assertEquals((await run.status).success, false);
    assertMatch(output, /tests were pending:\s+hangs => /);
  }));

import { assertEquals, assertRejects } from "@std/assert";
import { CannotRun } from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { isAlive } from "../../../support/is_alive.ts";

const { startCommand } = new SystemProcesses();
const HOUR_MS = 3_600_000;
const LINUX = { ignore: Deno.build.os !== "linux" };

/** Runs a script under a lease, as a child of `timeout`, which leaves the process group. */
async function leased(script: string) {
  const lines: string[] = [];
  const { promise: printed, resolve } = Promise.withResolvers<unknown>();
  const lease = { leftMs: HOUR_MS };
  const command = ["sh", "-c", 'timeout 600 sh -c "$0" 2>/dev/null; exit', script];
  const output = { line: (text: string) => resolve(lines.push(text)) };
  const process = await startCommand({ command, stopTimeoutMs: HOUR_MS }, output, { lease });
  await printed;
  return { process, lease, lines };
}

Deno.test("the end of a lease kills all descendants, also during a stop", LINUX, async () => {
  await Promise.all([0, 1].map(async (leftMs) => {
    const { process, lease, lines } = await leased("trap '' TERM; echo $$; sleep 600");
    process.stop();
    lease.leftMs = leftMs;
    process.renew();
    await process.ended;
    assertEquals(isAlive(Number(lines[0])), false);
  }));
});

Deno.test("a command's child may clean up after its shell has died of SIGTERM", LINUX, async () => {
  const { process, lines } = await leased(
    "trap 'echo clean; exit' TERM; echo up; while :; do sleep 0.05; done",
  );
  process.stop();
  assertEquals(await process.ended, { code: 143, signal: "SIGTERM" });
  assertEquals(lines.slice(0, 2), ["up", "clean"]);
});

Deno.test("a command that is stopped loses its terminal at once", LINUX, async () => {
  const { promise: printed, resolve: line } = Promise.withResolvers<string>();
  const start = {
    command: ["sh", "-c", "trap '' TERM; echo $$; exec cat"],
    stopTimeoutMs: HOUR_MS,
  };
  const output = { line: (text: string) => /^\d/.test(text) && line(text) };
  const process = await startCommand(start, output, { window: { columns: 80, rows: 24 } });
  const pid = Number(await printed);
  process.stop();
  await process.ended;
  assertEquals(isAlive(pid), false);
});

Deno.test("a command does not start after its lease", LINUX, async () => {
  const start = () => startCommand({ command: ["true"] }, { line() {} }, { lease: { leftMs: 0 } });
  await assertRejects(start, CannotRun, "lease");
});

Deno.test("a terminal passes on all its input, and the end to every reader", LINUX, async () => {
  const cases: [script: string, input: string, last: string][] = [
    ["wc -c", "abc", "3"],
    ["cat; cat; echo over", "abc\n", "over"],
    ["wc -l", "line\n".repeat(20_000), "20000"],
    // A line editor misses an end that was typed before it started.
    ["sleep 0.3; HISTFILE= bash --norc; echo over", "", "over"],
    // Backspace erases a whole character.
    ["wc -c", "é\x7f\n", "1"],
  ];
  const seen = await Promise.all(cases.map(async ([script, input, last]) => {
    let text = "";
    const { promise: printed, resolve } = Promise.withResolvers<unknown>();
    const bytes = (_: string, part: Uint8Array) => {
      text += new TextDecoder().decode(part);
      return Promise.resolve(text.includes("up") ? resolve(text) : undefined);
    };
    const start = { command: ["sh", "-c", `stty -echo; echo up; ${script}`] };
    const process = await startCommand(start, { bytes }, { window: { columns: 80, rows: 24 } });
    const deadline = setTimeout(process.stop, 20_000);
    await printed;
    await process.write(new TextEncoder().encode(input));
    process.end();
    const { code } = await process.ended.finally(() => clearTimeout(deadline));
    return [code, text.trim().slice(-last.length)];
  }));
  assertEquals(seen, cases.map(([, , last]) => [0, last]));
});

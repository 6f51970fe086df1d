import { assertEquals } from "@std/assert";
import { sayingWhy } from "../../../lib/cli/commands/leave_command.ts";
import { type JsonObject, LEAVING_SAY_MS } from "../../../lib/base/core/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** An answer that is waited for, and what is said meanwhile. */
function waiting(ask: () => Promise<JsonObject>) {
  const clock = new ManualClock();
  const said: string[] = [];
  const answer = Promise.withResolvers<string>();
  const context = { output: { err: (line: string) => said.push(line) }, ports: () => ({ clock }) };
  const waited = sayingWhy(context as never, ask, answer.promise);
  return { clock, said, answer, waited };
}

Deno.test("only a slow leave prints the reason for the delay", async () => {
  const notes = ["It waits for bob", "\x1b[31mred"];
  const { clock, said, answer, waited } = waiting(() => Promise.resolve({ notes }));
  const passes = async (ms: number) => {
    clock.advance(ms);
    for (let turn = 0; turn < 5; turn++) await null;
  };
  // The node itself has found out by then for whom it waits.
  await passes(LEAVING_SAY_MS);
  assertEquals(said, []);
  await passes(2 * LEAVING_SAY_MS);
  assertEquals(said, ["It waits for bob", "\\x1b[31mred"]);
  answer.resolve("left");
  assertEquals(await waited, "left");

  const quick = waiting(() => Promise.reject(new Error("nobody asks")));
  quick.answer.resolve("left");
  assertEquals([await quick.waited, quick.clock.due], ["left", []]);

  const silent = waiting(() => Promise.reject(new Error("it does not answer")));
  silent.clock.advance(2 * LEAVING_SAY_MS);
  silent.answer.resolve("left");
  assertEquals([await silent.waited, silent.said], ["left", []]);
});

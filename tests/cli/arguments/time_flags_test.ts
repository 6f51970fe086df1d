import { assertEquals, assertMatch } from "@std/assert";
import { pastTimeOf } from "../../../lib/cli/arguments/time_flags.ts";

Deno.test("a date without an offset gets a warning that says what it means", () => {
  const at = new Date(2026, 2, 1, 9).getTime();
  const warnings: string[] = [];
  const read = (text: string) =>
    pastTimeOf("--at", text, { err: (line) => void warnings.push(line) }, at + 7_200_000);
  for (const text of ["10m", "2026-03-01 09:00:00.123456+00", "2026-03-01 09:00 UTC"]) read(text);
  assertEquals(warnings, []);
  assertEquals(read("2026-03-01 09:00:00"), at);
  const meaning = `${new Date(at).toISOString().replace(".000", "")}, 2h`;
  assertMatch(warnings.join(), new RegExp(`^Warning: --at has no offset.* ${meaning}.* ago`));
});

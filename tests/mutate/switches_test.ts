import { assertEquals } from "@std/assert";
import { mutantsOf, withMutant } from "../../scripts/dev/mutate/mutants.ts";
import { withSwitches } from "../../scripts/dev/mutate/switches.ts";

/** Functions that tell of any slip in them by what they give for some numbers. */
const TEXT = `
export function clamp(value, { least = 0, isWhole = false } = {}) {
  if (value < least) return least;
  const most = least + 10 * 2 - 1;
  let given = value > most ? most : value;
  if (isWhole) given = Math.floor(given);
  else given += 1;
  return given;
}
export function inner(list) {
  const seen = [];
  for (const each of list ?? []) if (each !== 3) seen.push(each);
  seen.reverse();
  return [seen, list?.some((each) => each > 2 && each < 9).toString(), !seen.length || "some"];
}
`;
const INPUTS = [-1, 0, 3, 18.5, 19, 20, 40];

/** What comes of a program. */
async function results(code: string): Promise<unknown[]> {
  const { clamp, inner } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
  const list = (count: number) =>
    count < 0 ? undefined : Array.from({ length: count }, (_, at) => at);
  return INPUTS.flatMap((value) => [
    clamp(value),
    clamp(value, { least: 1, isWhole: true }),
    inner(list(value)),
  ]);
}

Deno.test("a program with all slips in it does what each of them would do, and else what is right", async () => {
  const mutants = mutantsOf("lib/core/a.ts", TEXT);
  const switched = withSwitches("lib/core/a.ts", TEXT, new Map(mutants.entries()));
  const withSlip = (slip: number) =>
    results(`globalThis.$slip = (slip) => slip === ${slip}; ${switched}`);
  assertEquals(await withSlip(-1), await results(TEXT));
  for (const [slip, mutant] of mutants.entries()) {
    assertEquals(await withSlip(slip), await results(withMutant(TEXT, mutant)), `slip ${slip}`);
  }
  assertEquals(mutants.length > 30, true);
});

Deno.test("a switch stands around the whole of what it changes", () => {
  const table: [text: string, at: string, replacement: string, code: string][] = [
    ["a < b;", "<", "<=", "($slip(0) ? (a <= b) : (a < b));"],
    ["if (a) b();", "b();", ";", "if (a) { if (!$slip(0)) b(); }"],
    ["c?.some(f).d;", "some", "every", "($slip(0) ? (c?.every(f).d) : (c?.some(f).d));"],
    ["f(!a);", "!a", "a", "f(($slip(0) ? (a) : (!a)));"],
  ];
  for (const [text, at, replacement, code] of table) {
    const start = text.indexOf(at);
    const slip = { start, end: start + at.length, replacement };
    const switched = withSwitches("lib/core/a.ts", text, new Map([[0, slip]]));
    assertEquals(switched, `globalThis.$slip ??= () => false; ${code}`);
  }
});

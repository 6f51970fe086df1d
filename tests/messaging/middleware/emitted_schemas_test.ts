import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import fc from "fast-check";
import { checkSchema, loadValidator } from "../../../lib/messaging/middleware/schema/mod.ts";
import { unicodePattern } from "../../../lib/messaging/middleware/schema/pattern.ts";

/** The error for a body, or "" if it is valid. */
async function faultOf(schema: object, body: unknown): Promise<string> {
  const validate = await loadValidator("s", checkSchema(schema, "schema"));
  try {
    validate(body);
    return "";
  } catch (error) {
    return String(error);
  }
}

Deno.test("schemas as zod and pydantic emit them accept and refuse what those do", async () => {
  const patterns = [
    [String.raw`^\d{3}\-\d{4}$`, "123-4567", "1234567"],
    [String.raw`^a\-b\ c\:[\w-.]+\@{x}]$`, "a-b c:d-.@{x}]", "a-b c:,@{x}]"],
    [String.raw`\A(?P<a>.)(?P=a)(?#c)\U00000041{,2}\Z`, "bbAA", "bbAAA"],
    [String.raw`^\pL\p{Greek}\x{41}[[:digit:]_]\z`, "éαA1", "éaA1"],
    ["(?i)^a|^b", "B", "c"],
    ["(?x) ^ a [ ] \\d # comment", "a 1", "a1"],
    ["^[]a]+[^]]$", "]ab", "]a]"],
    [String.raw`^[^]\-$`, "\n-", "-"],
  ].map(([pattern, ...bodies]) => [{ pattern }, ...bodies]);
  const string = { type: "string" };
  for (
    const [schema, valid, invalid] of [
      ...patterns,
      [{ patternProperties: { "^a\\-": string } }, { "a-": "" }, { "a-": 1 }],
      [{ items: [string, { $ref: "#/items/0" }] }, ["", "", 1], ["", 1]],
      [{ items: [string], additionalItems: false }, [""], ["", ""]],
      [{ prefixItems: [], items: false }, [], [1]],
      [{ anyOf: [{ type: "integer" }, { type: "number" }], ge: 0, lt: 1 }, 0, 1],
      [{ format: "duration" }, "-P1Y35DT1H1.5S", "P1YT"],
    ]
  ) {
    assertEquals(await faultOf(schema as object, valid), "", JSON.stringify(schema));
    assertMatch(
      await faultOf(schema as object, invalid),
      /Invalid request/,
      JSON.stringify(schema),
    );
  }
});

Deno.test("what is stricter than in zod and pydantic says why", async () => {
  for (
    const [schema, body, reason] of [
      [{ format: "date-time" }, "2026-01-31T12:00:00.000006", /no time zone offset/],
      [{ format: "time" }, "12:00", /no time zone offset/],
      [{ format: "date-time" }, "2026-01-31T12:00:00+0200", /\+01:00/],
      [{ format: "uri" }, "https://example.com/?a[]=1", /percent-encoded/],
      [{ format: "email" }, "jörg@example.com", /ASCII/],
      [{ pattern: "^\\w+$" }, "jörg", /only ASCII/],
    ] as const
  ) assertMatch(await faultOf({ properties: { "a/b": schema } }, { "a/b": body }), reason);
  for (
    const [schema, reason] of [
      [{ pattern: "a++" }, "possessive"],
      [{ pattern: "a(?i)b" }, "inline flags"],
      [{ pattern: "[a-z&&[^b]]" }, "set operations"],
      [{ pattern: "(?i)a)(b" }, "unmatched"],
      [{ pattern: "(a" }, "unterminated group"],
      [{ type: "string", nullable: true }, "OpenAPI 3.0"],
    ] as const
  ) assertThrows(() => checkSchema(schema, "schema"), TypeError, reason);
});

Deno.test("a pattern that JavaScript reads without the flag u keeps its meaning", () => {
  const piece = fc.constantFrom(..."ab-{}]^$*|.", "\\-", "\\}", "\\{", "\\w", "[a", "[\\w", "{2}");
  const text = fc.string({ unit: fc.constantFrom(..."ab-{}]."), maxLength: 4 });
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 6 }), fc.array(text), (pieces, texts) => {
      const source = pieces.join("");
      let expected: RegExp;
      try {
        expected = new RegExp(source);
      } catch {
        return;
      }
      const translated = new RegExp(unicodePattern(source), "u");
      for (const each of texts) assertEquals(translated.test(each), expected.test(each));
    }),
    { seed: 1, numRuns: 3_000 },
  );
});

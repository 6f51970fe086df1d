import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { parseLogTime } from "../../../lib/hosting/logs/mod.ts";
import { formatLine, parseLine } from "../../../lib/hosting/logs/store/line_format.ts";

const SEEDED = { seed: 1, numRuns: 300 };
const TIMES = fc.integer({ min: 1e12, max: 4e12 });
const TEXTS = fc.string({ unit: fc.constantFrom(..."\\n\n\r\t\0\x1b\u2028 7é😀") });

Deno.test("a stored line keeps any text, and no field can forge another", () => {
  const property = fc.property(TIMES, TEXTS, TEXTS, TEXTS, (at, text, level, trace) => {
    const line = { source: "web", worker: 0, level, trace };
    const stored = formatLine(new Date(at).toISOString(), line, text);
    assertEquals(stored.indexOf("\n"), stored.length - 1);
    const { level: _level, trace: _trace, ...read } = parseLine("shop", 5, stored.slice(0, -1))!;
    assertEquals(read, { seq: 5, at, program: "shop/web", worker: 0, text });
  });
  fc.assert(property, SEEDED);
});

Deno.test("the stored format stays readable, and a damaged line is skipped or valid", () => {
  const stored = "2026-01-31T09:00:00.000Z\treport\t\t7\tr-1\terror\tabc\ta\\nb\\\\n\tc";
  assertEquals(parseLine("shop", 0, stored), {
    ...{ seq: 0, at: 1_769_850_000_000, program: "shop/report", release: 7, run: "r-1" },
    ...{ level: "error", trace: "abc", text: "a\nb\\n\tc" },
  });
  const property = fc.property(fc.nat(stored.length), TEXTS, (at, damage) => {
    const line = parseLine("shop", 0, stored.slice(0, at) + damage + stored.slice(at + 1));
    // A reader gives up on a member that sends any other.
    assert(line === undefined || (line.at >= 0 && /^[!-~]+$/.test(line.program)));
  });
  fc.assert(property, SEEDED);
});

Deno.test("a time is a period, a date or Unix milliseconds, and nothing is guessed", () => {
  const property = fc.property(TIMES, fc.nat(999), (at, count) => {
    const shifted = new Date(at + 19_800_000).toISOString().slice(0, -1);
    const forms = [`${at}`, new Date(at).toISOString(), `${shifted}+05:30`];
    const spaced = (hours: number) =>
      new Date(at + hours * 3_600_000).toISOString().slice(0, -1).replace("T", " ");
    // As psql, PostgreSQL's log, `date -Ins`, Git and Go print it.
    forms.push(
      ` ${spaced(0)}999+00\n`,
      `${spaced(-3)}-03`,
      `${spaced(0)} UTC`,
      `${spaced(2)} CEST`,
    );
    forms.push(`${shifted.replace(".", ",")}000001+05:30`, `${spaced(4)} +04`);
    forms.push(`${spaced(-8)} -0800`, `${spaced(5.5)} +0530 IST`);
    for (const text of [...forms, `${shifted.replace("T", " ")}+0530`]) {
      assertEquals(parseLogTime(text, 0), at, text);
    }
    const compact = new Date(at).toISOString().replace(/\D/g, "");
    for (const text of [compact.slice(0, 12), compact.slice(0, 14)]) {
      assertThrows(() => parseLogTime(text, 0), TypeError);
    }
    assertEquals(parseLogTime(`${count}d`, at), at - count * 86_400_000);
  });
  fc.assert(property, SEEDED);
  assertEquals(parseLogTime("2026-01-31", 0), new Date(2026, 0, 31).getTime());
  assertThrows(() => parseLogTime("2026-01-31 09:00 IST", 0), TypeError, "replace IST with");
  for (const text of ["", "5", "1769850000", "01/02/2026", "2026-02-30", "2026-01-31 25:00"]) {
    assertThrows(() => parseLogTime(text, 0), TypeError, "a period like");
  }
});

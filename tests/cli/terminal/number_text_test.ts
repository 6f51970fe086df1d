import { assertEquals, assertThrows } from "@std/assert";
import {
  formatAge,
  formatBytes,
  formatLatency,
  formatRate,
  formatRoundTrip,
  parseDuration,
} from "../../../lib/cli/terminal/mod.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";

Deno.test("bytes use the largest unit that fits, with at least two digits", () => {
  const [k, m, t] = [1_024, 1_024 ** 2, 1_024 ** 4];
  const table: [bytes: number | null, text: string][] = [
    [null, "-"],
    [0, "0B"],
    [5, "5B"],
    [999, "999B"],
    [1_000, "1.0K"],
    [1.5 * k, "1.5K"],
    [9.9 * k, "9.9K"],
    [9.94 * k, "9.9K"],
    [9.95 * k, "10K"],
    [999.4 * k, "999K"],
    [999.5 * k, "1.0M"],
    [999 * k, "999K"],
    [1_000 * k, "1.0M"],
    [70 * m, "70M"],
    [999 * t, "999T"],
    [5_000 * t, "5000T"],
  ];
  for (const [bytes, text] of table) assertEquals(formatBytes(bytes), text, `${bytes}`);
});

Deno.test("a rate below ten has one decimal, and a missing latency is a dash", () => {
  const table = [[0, "0"], [0.04, "0.0"], [0.25, "0.3"], [9.9, "9.9"], [10, "10"], [10.4, "10"], [
    99.6,
    "100",
  ]];
  for (const [rate, text] of table) assertEquals(formatRate(Number(rate)), text);
  assertEquals(formatLatency(null), "-");
});

Deno.test("a time has three significant digits, and is in seconds from one second up", () => {
  const table: [timeMs: number, text: string][] = [
    [0.2144, "0.214 ms"],
    [999.4, "999 ms"],
    [999.6, "1.00 s"],
    [18_874, "18.9 s"],
    [3_600_000, "3600 s"],
  ];
  for (const [timeMs, text] of table) assertEquals(formatLatency(timeMs), text);
});

Deno.test("durations are read as Go's programs write them", () => {
  const table: [text: string, milliseconds: number][] = [
    ["500ms", 500],
    ["5s", 5_000],
    ["1m", 60_000],
    ["1m30s", 90_000],
    ["1.5s", 1_500],
    ["1h", 3_600_000],
    ["1s1ms", 1_001],
  ];
  for (const [text, milliseconds] of table) assertEquals(parseDuration(text), milliseconds);
});

Deno.test("what is not a duration is refused, and a missing unit is named", () => {
  for (const text of ["", "s", "5 s", "-5s", "5d", "1e3s", "0s", "0.1ms", "five"]) {
    assertThrows(() => parseDuration(text), UsageError);
  }
  assertThrows(() => parseDuration("5"), UsageError, "give it a unit, like 5s or 5ms");
});

Deno.test("an age is shown in two units while the smaller means something", () => {
  const table: [milliseconds: number, text: string][] = [
    [-5, "0s"],
    [NaN, "0s"],
    [999, "0s"],
    [59_999, "59s"],
    [60_000, "1m0s"],
    [599_999, "9m59s"],
    [600_000, "10m"],
    [3_599_999, "59m"],
    [11_400_000, "3h10m"],
    [86_399_999, "23h"],
    [172_799_999, "47h"],
    [9 * 86_400_000, "9d"],
  ];
  for (const [milliseconds, text] of table) assertEquals(formatAge(milliseconds), text);
});

Deno.test("a round-trip time has three significant digits", () => {
  assertEquals([0.2141, 1.06, 31.94].map(formatRoundTrip), ["0.214 ms", "1.06 ms", "31.9 ms"]);
});

import { assert, assertEquals } from "@std/assert";
import { LatencyHistogram, SeededRandom } from "../../../lib/base/core/mod.ts";

Deno.test("quantiles are within an eighth of those of all durations in order", () => {
  const random = new SeededRandom(3);
  const histogram = new LatencyHistogram();
  const durations = Array.from({ length: 10_000 }, () => 10 ** (random.next() * 6 - 2));
  for (const duration of durations) histogram.add(duration);
  durations.sort((a, b) => a - b);
  for (const share of [0.01, 0.5, 0.99, 1]) {
    const exact = durations[Math.ceil(share * durations.length) - 1] as number;
    const read = histogram.quantile(share) as number;
    assert(Math.abs(read - exact) <= exact / 8, `${share}: ${read} for ${exact}`);
  }
});

Deno.test("histograms merge in wire form, skipping malformed counts", () => {
  const [one, sum] = [new LatencyHistogram(), new LatencyHistogram()];
  for (const duration of [0, 0.001, 5, 5, 7_200_000]) one.add(duration);
  const travelled = JSON.parse(JSON.stringify(one));
  sum.merge(travelled);
  sum.merge(travelled);
  assertEquals(sum.toJSON().map(([, count]) => count), [2, 2, 4, 2]);
  for (const wrong of [null, "1", [[124, 1]], [[-1, 1]], [[1, 0.5]], [[1, -1]], [7]]) {
    sum.merge(wrong);
  }
  assertEquals(sum.toJSON().map(([, count]) => count), [2, 2, 4, 2]);
  assertEquals(new LatencyHistogram().quantile(0.5), undefined);
  assertEquals(one.quantile(0.01), 0);
});

Deno.test("a duration maps to a nearby bucket midpoint, which maps to itself", () => {
  for (let micros = 0; micros < 3_600_000_000; micros = Math.ceil(micros * 1.07 + 1)) {
    const histogram = new LatencyHistogram();
    histogram.add(micros / 1_000);
    const middle = histogram.quantile(1) as number;
    assert(Math.abs(middle - micros / 1_000) <= micros / 8_000, `${middle} for ${micros} µs`);
    const again = new LatencyHistogram();
    again.add(middle);
    // Below 8 µs a bucket is one microsecond wide, and its middle none.
    if (micros >= 8) assertEquals(again.toJSON(), histogram.toJSON(), `${micros} µs`);
    assertEquals([histogram.upTo(middle), histogram.upTo(middle * 0.999 - 1e-9)], [1, 0]);
  }
});

Deno.test("a histogram gives cumulative counts and the sum", () => {
  const histogram = new LatencyHistogram();
  for (const duration of [1, 1, 10, 100]) histogram.add(duration);
  assertEquals([0.5, 2, 20, 200].map((bound) => histogram.upTo(bound)), [0, 2, 3, 4]);
  assertEquals([histogram.sumMs, new LatencyHistogram().upTo(Infinity)], [112, 0]);
});

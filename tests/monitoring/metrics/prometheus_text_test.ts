import { assertEquals, assertThrows } from "@std/assert";
import { Counter, Gauge, Histogram, Registry } from "prom-client";
import { LatencyHistogram } from "../../../lib/base/core/mod.ts";
import {
  HISTOGRAM_BOUNDS,
  METRICS,
  prometheusText,
} from "../../../lib/monitoring/metrics/prometheus/mod.ts";
import { readExposition, type Series } from "./exposition.ts";

const NASTY = [
  'a"b',
  "back\\slash",
  "two\nlines",
  '\\"',
  "\\n",
  "<img onerror=alert(1)>",
  '{le="1"}',
  "ä 名 🐙",
  "",
];

/** In one order, whichever way they were printed. */
function sorted(series: readonly Series[]): string[] {
  return series.map(({ name, labels, value }) =>
    JSON.stringify([name, Object.entries(labels).toSorted(), value])
  ).toSorted();
}

function helpOf(name: string): string {
  return METRICS.find((each) => each.name === name)?.help ?? "";
}

Deno.test("the text is what prom-client prints for the same numbers and nasty labels", async () => {
  const registry = new Registry();
  const registers = [registry];
  const metrics: unknown[] = [["muster_term", 7], ["process_cpu_seconds_total", 1.25e-7]];
  new Gauge({ name: "muster_term", help: helpOf("muster_term"), registers }).set(7);
  const cpu = "process_cpu_seconds_total";
  new Counter({ name: cpu, help: helpOf(cpu), registers }).inc(1.25e-7);
  const up = { name: "muster_member_up", help: helpOf("muster_member_up"), registers };
  const gauge = new Gauge({ ...up, labelNames: ["name"] });
  const name = "muster_call_seconds";
  const buckets = [...HISTOGRAM_BOUNDS];
  const labelNames = ["service"];
  const times = new Histogram({ name, help: helpOf(name), registers, buckets, labelNames });
  for (const [index, text] of NASTY.entries()) {
    gauge.set({ name: text }, index);
    metrics.push(["muster_member_up", index, { name: text }]);
    const histogram = new LatencyHistogram();
    for (const ms of [0.07, 0.3, 3, 3, 70, 700 * index, 60_000]) {
      histogram.add(ms);
      times.observe({ service: text }, ms / 1_000);
    }
    metrics.push([name, { sumMs: histogram.sumMs, counts: histogram }, { service: text }]);
  }
  const text = prometheusText(JSON.parse(JSON.stringify({ metrics })));
  const theirs = await registry.metrics();
  const rounded = (series: Series[]) =>
    series.map((each) => ({ ...each, value: Number(each.value.toPrecision(12)) }));
  assertEquals(sorted(rounded(readExposition(text))), sorted(rounded(readExposition(theirs))));
  const heads = (all: string) => all.split("\n").filter((line) => line.startsWith("#")).toSorted();
  assertEquals(heads(text), heads(theirs));
});

Deno.test("what a later or odd node says is printed as far as it can be", () => {
  const metrics = [
    ["muster_term", 3, { later: "yes" }],
    ["muster_new_total", 2],
    ["muster_commit_seconds", 5],
    ["muster_leases", { sumMs: 1, counts: [[1, 1]] }],
    ["no name", 1],
    ["muster_keys", "many"],
    ["muster_keys", 1, { "no label": "x" }],
    [null],
    7,
  ];
  const text = prometheusText({ metrics });
  assertEquals(readExposition(text).map(({ name, value }) => [name, value]), [
    ["muster_term", 3],
    ["muster_keys", 1],
    ["muster_new_total", 2],
  ]);
  for (const odd of [null, undefined, "x", [], {}, { metrics: {} }]) {
    assertEquals(prometheusText(odd), "");
  }
});

Deno.test("a number without labels has no braces, and one with some has them in one pair", () => {
  const metrics = [["muster_new", 1], ["muster_newer", 2, { a: "x", b: 'y"' }]];
  assertEquals(
    prometheusText({ metrics }),
    "# TYPE muster_new untyped\nmuster_new 1\n# TYPE muster_newer untyped\n" +
      'muster_newer{a="x",b="y\\""} 2\n',
  );
});

Deno.test("the table is sound: names, units and sentences as Prometheus wants them", () => {
  const names = METRICS.map(({ name }) => name);
  assertEquals(names.length, new Set(names).size);
  for (const { name, type, help } of METRICS) {
    assertEquals(name.endsWith("_total"), type === "counter", name);
    assertEquals(/^[A-Z].*[^.]$/.test(help), true, name);
  }
});

Deno.test("the reader of scrapes refuses what is not an exposition", () => {
  const broken = [
    "a 1",
    "# TYPE a gauge\na 1\na 2\n",
    "# TYPE a gauge\nb 1\n",
    '# TYPE a gauge\na{b="x} 1\n',
    '# TYPE a gauge\na{b="x\\y"} 1\n',
    "# TYPE a gauge\na one\n",
  ];
  for (const text of broken) assertThrows(() => readExposition(text), Error, undefined, text);
});

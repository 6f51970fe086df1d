import { assertEquals } from "@std/assert";
import { median, medianSample } from "../../scripts/bench/statistics.ts";
import { compare, comparedTable } from "../../scripts/bench/against.ts";
import {
  callTable,
  engineTable,
  idleTable,
  startTable,
  writeTable,
} from "../../scripts/bench/table.ts";
import type { WriteReport } from "../../scripts/bench/writes.ts";

const OURS = { writesPerSecond: 6_000, p50Ms: 1.25, p99Ms: 4, failed: 0 };
const THEIRS = { writesPerSecond: 5_000, p50Ms: 1.5, p99Ms: 3, failed: 2 };

function linesOf(report: WriteReport): string[] {
  return writeTable(report).split("\n").map((line) => line.trim().replaceAll(/ {2,}/g, " | "));
}

Deno.test("writes stand beside etcd's, and over what the disk takes", () => {
  const results = [{ clients: 1_000, muster: OURS, etcd: THEIRS, rateRatio: 1.2 }];
  assertEquals(linesOf({ syncMs: 0.25, etcdVersion: "3.4.23", results }), [
    "Writes to three members; one sync of their disk takes 0.250 ms. Beside them etcd 3.4.23.",
    "clients | muster/s | etcd/s | ratio | muster p50 ms | over sync | etcd p50 ms | muster p99 ms | " +
    "etcd p99 ms | muster failed | etcd failed",
    "1,000 | 6,000 | 5,000 | 120 % | 1.25 | 1.00 | 1.50 | 4.00 | 3.00 | 0 | 2",
  ]);
});

Deno.test("where etcd is not installed the writes stand alone, and one line says how to install it", () => {
  const results = [{ clients: 1, muster: OURS, etcd: null, rateRatio: null }];
  const [note, , row] = linesOf({ syncMs: 0.25, etcdVersion: null, results });
  assertEquals(note?.endsWith("install it: apt-get install etcd-server"), true);
  assertEquals(row, "1 | 6,000 | - | - | 1.25 | 1.00 | - | 4.00 | - | 0 | -");
});

Deno.test("without data folders there is no sync to compare with", () => {
  const results = [{ clients: 1, muster: OURS, etcd: null, rateRatio: null }];
  const [note, , row] = linesOf({ syncMs: null, etcdVersion: null, results });
  assertEquals(note, "Writes to three members without data folders.");
  assertEquals(row, "1 | 6,000 | - | - | 1.25 | - | - | 4.00 | - | 0 | -");
});

Deno.test("the state on an etcd stands beside that etcd", () => {
  const table = engineTable({
    etcdVersion: "3.4.23",
    writes: [{ clients: 64, engine: OURS, plain: THEIRS, rateRatio: 1.2, p50Ratio: 0.83 }],
    watch: { engineP50Ms: 1.1, plainP50Ms: 1, ratio: 1.1 },
    idlePerSecond: 0.7,
  });
  assertEquals(table.split("\n").map((line) => line.trim().replaceAll(/ {2,}/g, " | ")), [
    "The state on etcd 3.4.23, beside that etcd alone.",
    "writers | muster/s | etcd/s | ratio | muster p50 ms | etcd p50 ms | ratio | failed",
    "64 | 6,000 | 5,000 | 120 % | 1.25 | 1.50 | 83 % | 2",
    "A watch hears of a put after 1.10 ms, etcd's own after 1.00 ms (110 %).",
    "A master with nothing to do makes 0.7 requests a second.",
  ]);
  assertEquals(engineTable(undefined).endsWith("install it: apt-get install etcd-server"), true);
});

Deno.test("calls stand beside the bare framer's", () => {
  const sample = { callsPerSecond: 1_000, p50Us: 10, p99Us: 20 };
  const row = callTable([{
    outstanding: 64,
    bodyBytes: 100,
    muster: sample,
    bare: sample,
    rateRatio: 0.704,
    p50Ratio: 1.234,
  }]).split("\n")[1];
  assertEquals(row?.trim().split(/ {2,}/), [
    ..."100|64|1,000|1,000|70 %|10|10|1.23|20|20".split("|"),
  ]);
});

Deno.test("start and idle memory stand beside a program that only listens", () => {
  const rows = (table: string) => table.split("\n").map((line) => line.trim().split(/ {2,}/));
  assertEquals(rows(startTable({ installed: 90, muster: 120.4, bare: 60 })), [
    ["start ms", "of bare"],
    ["installed", "90", "1.50x"],
    ["from source", "120", "2.01x"],
    ["bare listener", "60", "1.00x"],
  ]);
  const [, installed, muster] = rows(idleTable({ installed: 58e6, muster: NaN, bare: 29e6 }));
  assertEquals([installed, muster], [["installed", "58", "2.00x"], ["from source", "-", "-"]]);
});

Deno.test("each figure is the median of its own samples", () => {
  assertEquals(median([5, 1, 3]), 3);
  const samples = [{ rate: 3, ms: 1 }, { rate: 1, ms: 3 }, { rate: 2, ms: 9 }];
  assertEquals(medianSample(samples), { rate: 2, ms: 3 });
});

Deno.test("two versions are compared pair by pair, since a machine has its moods", () => {
  // Now stands the faster half of the time: the ratio of the medians would say 2.
  const pairs = [{ before: 100, now: 90 }, { before: 10, now: 9 }, { before: 50, now: 100 }];
  const figure = compare("calls/s", pairs);
  assertEquals(figure, {
    what: "calls/s",
    before: 50,
    now: 90,
    ratio: 0.9,
    least: 0.9,
    greatest: 2,
  });
  const [heading, row] = comparedTable([figure]).split("\n").map((line) => line.trim());
  assertEquals(heading?.split(/ {2,}/), ["before", "now", "now/before", "spread"]);
  assertEquals(row?.split(/ {2,}/), ["calls/s", "50", "90", "0.90", "0.90-2.00"]);
});

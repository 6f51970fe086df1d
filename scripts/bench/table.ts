import type { EngineReport } from "./engines.ts";
import type { CallResult } from "./calls.ts";
import type { WorkerResult } from "./workers.ts";
import type { WriteReport } from "./writes.ts";
import type { Figures } from "./idle.ts";
import type { ProgramFigure } from "./programs/mod.ts";

/** Lays out cells in columns, aligned to the right. */
export function layOut(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0))
  );
  return rows.map((row) =>
    row.map((cell, column) => cell.padStart(widths[column] ?? 0)).join("  ").trimEnd()
  ).join("\n");
}

/** A rounded number with thousands separators. */
export function whole(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}

function percent(ratio: number): string {
  return `${Math.round(ratio * 100)} %`;
}

/**
 * Calls a second and latencies of both contenders, with the first one's share of the other's.
 *
 * @param names what the two are called. Default: Muster and the bare framer.
 */
export function callTable(
  results: readonly CallResult[],
  [ours, theirs]: readonly [string, string] = ["muster", "bare"],
): string {
  const heading = [
    "body bytes",
    "outstanding",
    `${ours}/s`,
    `${theirs}/s`,
    "ratio",
    `${ours} p50 us`,
    `${theirs} p50 us`,
    "ratio",
    `${ours} p99 us`,
    `${theirs} p99 us`,
  ];
  const rows = results.map(({ outstanding, bodyBytes, muster, bare, rateRatio, p50Ratio }) => [
    whole(bodyBytes),
    whole(outstanding),
    whole(muster.callsPerSecond),
    whole(bare.callsPerSecond),
    percent(rateRatio),
    whole(muster.p50Us),
    whole(bare.p50Us),
    p50Ratio.toFixed(2),
    whole(muster.p99Us),
    whole(bare.p99Us),
  ]);
  return layOut([heading, ...rows]);
}

/** Calls a second through a worker, and what a node adds to each. */
export function workerTable(results: readonly WorkerResult[]): string {
  const rows = results.map(({ language, outstanding, muster, bare, rateRatio, addedUs }) => [
    language,
    whole(outstanding),
    whole(muster.callsPerSecond),
    whole(bare.callsPerSecond),
    percent(rateRatio),
    whole(muster.p50Us),
    whole(bare.p50Us),
    whole(addedUs),
  ]);
  const heading = ["worker", "outstanding", "muster/s", "pipe/s", "ratio"];
  return layOut([[...heading, "muster p50 us", "pipe p50 us", "added"], ...rows]);
}

/** What programs that serve cost, beside who else runs programs. */
export function programTable(figures: readonly ProgramFigure[]): string {
  const number = (value: number) => value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
  const rows = figures.map(({ what, measured, unit, beside, other, promised }) => [
    what,
    `${number(measured)} ${unit}`,
    beside === null ? "-" : `${number(beside)} ${unit}: ${other}`,
    promised,
  ]);
  return layOut([["programs", "muster", "beside it", "promised"], ...rows]);
}

/** How soon a node listens, beside a program that does nothing else. */
export function startTable(milliseconds: Figures<number>): string {
  return besideBare("start ms", milliseconds, 1);
}

/** What a node holds in memory at rest, beside the same program. */
export function idleTable(bytes: Figures<number>): string {
  return besideBare("idle MB", bytes, 1e6);
}

function besideBare(title: string, figures: Figures<number>, unit: number): string {
  const row = (name: string, value: number): string[] =>
    Number.isNaN(value)
      ? [name, "-", "-"]
      : [name, whole(value / unit), `${(value / figures.bare).toFixed(2)}x`];
  return layOut([
    ["", title, "of bare"],
    row("installed", figures.installed),
    row("from source", figures.muster),
    row("bare listener", figures.bare),
  ]);
}

/** Writes a second and latencies, over what the disk takes, and beside etcd's. */
export function writeTable({ syncMs, etcdVersion, results }: WriteReport): string {
  const ms = (value: number | undefined) => value === undefined ? "-" : value.toFixed(2);
  const rows = results.map(({ clients, muster, etcd, rateRatio }) => [
    whole(clients),
    whole(muster.writesPerSecond),
    etcd === null ? "-" : whole(etcd.writesPerSecond),
    rateRatio === null ? "-" : percent(rateRatio),
    ms(muster.p50Ms),
    syncMs === null ? "-" : ms(muster.p50Ms - syncMs),
    ms(etcd?.p50Ms),
    ms(muster.p99Ms),
    ms(etcd?.p99Ms),
    whole(muster.failed),
    etcd === null ? "-" : whole(etcd.failed),
  ]);
  const heading = [
    "clients",
    "muster/s",
    "etcd/s",
    "ratio",
    "muster p50 ms",
    "over sync",
    "etcd p50 ms",
    "muster p99 ms",
    "etcd p99 ms",
    "muster failed",
    "etcd failed",
  ];
  return [writeNote(syncMs, etcdVersion), layOut([heading, ...rows])].join("\n");
}

function writeNote(syncMs: number | null, etcdVersion: string | null): string {
  if (syncMs === null) return "Writes to three members without data folders.";
  const sync = `Writes to three members; one sync of their disk takes ${syncMs.toFixed(3)} ms.`;
  return etcdVersion === null
    ? `${sync} For etcd beside them, install it: apt-get install etcd-server`
    : `${sync} Beside them etcd ${etcdVersion}.`;
}

/** What it costs to have the state on an etcd; nothing without one. */
export function engineTable(report: EngineReport | undefined): string {
  if (report === undefined) {
    return "For the state on an etcd, install it: apt-get install etcd-server";
  }
  const { etcdVersion, idlePerSecond, watch, writes } = report;
  const rows = writes.map(({ clients, engine, plain, rateRatio, p50Ratio }) => [
    whole(clients),
    whole(engine.writesPerSecond),
    whole(plain.writesPerSecond),
    percent(rateRatio),
    engine.p50Ms.toFixed(2),
    plain.p50Ms.toFixed(2),
    percent(p50Ratio),
    whole(engine.failed + plain.failed),
  ]);
  return [
    `The state on etcd ${etcdVersion}, beside that etcd alone.`,
    layOut([
      ["writers", "muster/s", "etcd/s", "ratio", "muster p50 ms", "etcd p50 ms", "ratio", "failed"],
      ...rows,
    ]),
    `A watch hears of a put after ${watch.engineP50Ms.toFixed(2)} ms, etcd's own after ` +
    `${watch.plainP50Ms.toFixed(2)} ms (${percent(watch.ratio)}).`,
    `A master with nothing to do makes ${idlePerSecond.toFixed(1)} requests a second.`,
  ].join("\n");
}

import type { CronRunView, CronView } from "../../../hosting/apps/protocol/mod.ts";
import { isoTime, legibleLine } from "../../../base/core/mod.ts";
import { formatAge, formatTable, type Paint, sanitize } from "../../terminal/mod.ts";

const HEADER = ["RUN", "DUE", "STATE", "MEMBER", "RELEASE", "DURATION", "EXIT"];

/** A program with `cron`: its schedule, its recent runs, and what needs attention. */
export function cronText(view: CronView, now: number, paint: Paint): string {
  const { program, cron, timeZone, next, runs, last, skipped, problem } = view;
  const idle = problem === undefined ? "paused" : "not scheduled";
  const when = next === null ? idle : `next at ${isoTime(next)}`;
  const rows = runs.map((run) => rowOf(run, now).map((cell) => sanitize(String(cell ?? "-"))));
  const cells = [HEADER.map((title) => paint("heading", title)), ...rows];
  const failed = runs.find(({ id, reason }) => id === last?.id && reason !== undefined);
  const notes = [
    ...problem === undefined ? [] : [problem],
    ...skipped === null
      ? []
      : [`Skipped: ${skipped.count}, last at ${isoTime(skipped.at)}: ${skipped.reason}`],
    ...failed === undefined ? [] : [`Run ${failed.id}: ${failed.reason}`],
    ...failed?.output?.map((line) => `  ${line}`) ?? [],
  ];
  return [
    sanitize(`${program}: cron ${cron} (${timeZone}), ${when}`),
    ...rows.length === 0 ? [] : [formatTable(cells, [4, 5, 6], { columns: paint.columns })],
    ...notes.map(legibleLine),
  ].join("\n");
}

function rowOf(run: CronRunView, now: number): (string | number | undefined)[] {
  const { id, dueAt, state, member, release, startedAt = now, exitCode } = run;
  const ms = state === "running" ? Math.max(0, now - startedAt) : run.durationMs;
  const duration = ms === undefined
    ? undefined
    : ms < 1_000
    ? `${Math.round(ms)}ms`
    : formatAge(ms);
  return [id, isoTime(dueAt), state, member, release, duration, exitCode];
}

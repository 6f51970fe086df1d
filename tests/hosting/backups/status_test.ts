import { assert, assertEquals } from "@std/assert";
import type { AppRecord } from "../../../lib/hosting/apps/mod.ts";
import {
  type BackupRecord,
  BackupsTable,
  DEFAULT_RETENTION as keep,
} from "../../../lib/hosting/backups/backups_table.ts";
import { NO_BACKUPS, type RunReport } from "../../../lib/hosting/backups/protocol/mod.ts";
import { isRunDue, metricsOf, statusOf } from "../../../lib/hosting/backups/status.ts";

const MINUTE_MS = 60_000;
const volumes = { pages: { path: "p" }, logs: { path: "l", backup: false }, new: { path: "n" } };
const apps = [{
  name: "wiki",
  live: { release: 1 },
  releases: [{ number: 1, application: { volumes } }],
  rollouts: [],
  volumes: Object.fromEntries(Object.keys(volumes).map((id) => [id, { kind: "single", id }])),
} as unknown as AppRecord];
const unset = new BackupsTable().record;
const last: RunReport = {
  ...{ number: 2, startedAt: 0, endedAt: MINUTE_MS, state: "partial", leftOut: [] },
  missed: [{ part: "volume:wiki/new", reason: "private" }],
  notes: ["private"],
};
const record: BackupRecord = {
  ...{ ...unset, last, completeAt: 1_000, backedUpAt: { pages: 2_000 }, pruneError: "private" },
  settings: { repository: "/private", id: "", secret: "", everyMs: 60 * MINUTE_MS, keep },
};

Deno.test("the status and metrics give each volume's age, and reasons only to operators", () => {
  const input = { record, apps, now: 181 * MINUTE_MS, isHeld: false, isExposed: false };
  assertEquals(statusOf({ ...input, seesDetails: true }).problems, [
    "The last complete backup is 3h0m old",
    "The last backup lacks volume:wiki/new: private",
    "The last backup notes: private",
    "Old backups could not be deleted: private",
  ]);
  const saving = new Map([["pages", 170 * MINUTE_MS], ["new", 180 * MINUTE_MS]]);
  assertEquals(statusOf({ ...input, saving, seesDetails: true }).problems.slice(4), [
    "The backup of wiki/pages has been running for 11m",
  ]);
  assert(!JSON.stringify(statusOf({ ...input, seesDetails: false })).includes("private"));
  assertEquals(statusOf({ ...input, record: unset, seesDetails: false }).problems, [NO_BACKUPS]);
  assertEquals([...metricsOf(record, apps)], [
    ["muster_backup_timestamp_seconds", 1],
    ["muster_backup_interval_seconds", 3_600],
    ["muster_backup_prune_failing", 1],
    ["muster_volume_backup_timestamp_seconds", 2, { app: "wiki", volume: "pages" }],
    ["muster_volume_backup_timestamp_seconds", 0, { app: "wiki", volume: "new" }],
  ]);
  assertEquals([...metricsOf(unset, [])], []);
});

Deno.test("a run is due after its interval, sooner after a failure, and if the clock goes back", () => {
  const dueAt = (given: BackupRecord, all = apps) =>
    [-600, 5, 6, 59, 60].filter((minutes) => isRunDue(given, all, minutes * MINUTE_MS));
  assertEquals(dueAt(unset), []);
  assertEquals(dueAt(record), [-600, 60]);
  assertEquals(dueAt({ ...record, last: { ...last, state: "failed" } }), [-600, 6, 59, 60]);
  // A cluster that is recovered from a run before a database's move would use the old data.
  const movedAt = (minutes: number) => [{ redirect: { since: minutes * MINUTE_MS } } as AppRecord];
  assertEquals(dueAt(record, movedAt(6)), [-600, 6, 59, 60]);
  assertEquals(dueAt(record, movedAt(-1)), [-600, 60]);
});

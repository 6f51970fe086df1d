/** Tests, on virtual time, when the master starts an hourly backup while members are drained. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { BackupsTable } from "../../../lib/hosting/backups/backups_table.ts";
import { Archives } from "../../../lib/hosting/backups/master/archives/mod.ts";
import { BackupMaster } from "../../../lib/hosting/backups/master/mod.ts";
import { backUp } from "../../../lib/hosting/backups/master/run.ts";
import type { BackupsDependencies } from "../../../lib/hosting/backups/master/session.ts";
import type { Task } from "../../../lib/hosting/backups/master/tasks.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const MINUTE_MS = 60_000;

/** The minute of the run after one at minute 0. Each member is drained between two minutes. */
async function nextRun(
  drains: Record<string, [from: number, to: number]>,
  runMinutes = 0,
  state = "complete",
): Promise<number> {
  const clock = new ManualClock();
  const over = new AbortController();
  const minute = (): number => clock.time / MINUTE_MS;
  const record = {
    ...new BackupsTable().record,
    settings: { everyMs: 60 * MINUTE_MS },
    last: {
      state,
      startedAt: clock.wallTime(),
      endedAt: clock.wallTime() + runMinutes * MINUTE_MS,
    },
    completeAt: clock.wallTime(),
  };
  const dependencies = {
    // The first task ends the term by asking for its id.
    node: { ports: { clock, ids: { next: () => over.abort() } } },
    table: { copy: { record }, read: () => Promise.resolve({ record }) },
    hold: { isHeld: false },
    apps: {
      records: new Map(),
      get drained(): string[] {
        return Object.entries(drains)
          .flatMap(([id, [from, to]]) => minute() >= from && minute() <= to ? id : []);
      },
    },
  };
  const term = new BackupMaster(dependencies as unknown as BackupsDependencies, over.signal).run();
  while (!over.signal.aborted) {
    assert(minute() < 200, "No run has started");
    clock.advance(clock.time + MINUTE_MS / 2);
    await setImmediate();
  }
  await term;
  return minute();
}

Deno.test("a scheduled backup waits for a rolling reboot, also between two hosts", async () => {
  assertEquals(await nextRun({}), 60);
  assertEquals(await nextRun({ ada: [58, 62], grace: [63, 67] }), 68);
});

Deno.test("drains neither stop backups nor make them overdue", async () => {
  assertEquals(await nextRun({ ada: [10, Infinity] }), 60);
  assertEquals(await nextRun({ ada: [55, Infinity] }), 76);
  assertEquals(await nextRun({ ada: [55, 70], grace: [70, 85], alan: [85, 100] }), 90);
  assertEquals(await nextRun({ ada: [55, Infinity] }, 25), 65);
  assertEquals(await nextRun({ ada: [0, Infinity] }, 0, "failed"), 5);
});

Deno.test("a drain does not postpone the base backup that an archive needs", async () => {
  const { takeTask } = Archives.prototype;
  Archives.prototype.takeTask = () => "run";
  try {
    assert(await nextRun({ ada: [0, Infinity] }) < 2);
  } finally {
    Archives.prototype.takeTask = takeTask;
  }
});

Deno.test("a run waits for a database's move, but not for a restore", async () => {
  const records = new Map<string, object>([["db", { pause: {} }]]);
  const calm: boolean[] = [];
  const until = (isCalm: () => boolean) => {
    calm.push(isCalm());
    records.set("db", { pause: { restore: {} } });
    calm.push(isCalm());
  };
  const dependencies = {
    apps: { records, onMaster: () => ({ driver: { until } }) },
    table: { read: () => Promise.reject(new Error(`begun after ${calm}`)) },
  } as unknown as BackupsDependencies;
  const task = { tell() {} } as unknown as Task;
  await assertRejects(() => backUp(dependencies, task), Error, "begun after false,true");
});

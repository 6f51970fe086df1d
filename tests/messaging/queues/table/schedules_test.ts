import { assert, assertEquals } from "@std/assert";
import type { EnqueuedJob } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { START, Table } from "./table.ts";

/** A table with the schedule "s", which is next due at the time 100. */
function withSchedule(options: object = {}) {
  const table = new Table();
  const record = () => table.catalog.schedules.get("s")!;
  const apply = (name: string, fields: object = {}) =>
    table.apply(`schedule-${name}`, { name: "s", revision: record()?.revision, ...fields });
  const set = (changes: object, next: number) =>
    apply("set", { options: { queue: "q", everyMs: 100, ...options, ...changes }, next });
  const fire = (runs: number[], missed = 0) =>
    apply("fire", { due: record().info.next, runs, missed, reason: "down", next: 900 });
  set({}, 100);
  return { table, record, apply, set, fire };
}

Deno.test("setting a schedule again keeps its history, and its next run unless the timing changes", () => {
  const cases = [[{ body: 1 }, 900], [{ everyMs: 5 }, 7], [{ cron: "@daily" }, 7], [{
    timeZone: "UTC",
  }, 7]] as const;
  for (const [changes, next] of cases) {
    const { record, apply, set, fire } = withSchedule();
    assertEquals(record().info.paused, false);
    fire([100], 2);
    const [before, { revision }] = [apply("pause"), record()];
    assertEquals(set(changes, 7), { ...before, ...changes, next });
    assert(before.paused && record().revision > revision);
  }
});

Deno.test("occurrences overlap only if their policy says so, and misses are counted", () => {
  const cases = [[{}, 1, 1], [{ missed: "all" }, 2, 2], [{ overlap: "allow" }, 2, 3]] as const;
  for (const [options, afterCatchUp, afterNext] of cases) {
    const { table, fire } = withSchedule(options);
    assertEquals(fire([100, 200]).runs, afterCatchUp);
    const { runs, misses } = fire([900]);
    assertEquals([runs, misses, table.queue.jobs.size], [afterNext, 3 - afterNext, afterNext]);
  }
  const { table, fire } = withSchedule();
  assertEquals(fire([100]).lastMiss, undefined);
  assertEquals(fire([], 1).lastMiss, { at: 900, reason: "down" });
  table.apply("delete", { force: true });
  const { misses, lastMiss } = fire([950]);
  assertEquals([misses, lastMiss?.at, lastMiss?.reason.includes('no queue "q"')], [2, 950, true]);
});

Deno.test("resuming repeats no occurrence, and loses none that is due", () => {
  // The last run was at `ranAt`, and the next is due at 900.
  const cases = [
    { isPaused: true, ranAt: 100, computed: 2_000, next: 2_000 },
    { isPaused: true, ranAt: 100, computed: null, next: null },
    { isPaused: true, ranAt: 100, computed: 100, next: 900 },
    { isPaused: true, ranAt: START + 60_000, computed: 100, next: 900 },
    { isPaused: true, ranAt: START + 60_001, computed: 100, next: 100 },
    { isPaused: false, ranAt: 100, computed: 2_000, next: 900 },
    { isPaused: false, ranAt: 100, computed: 500, next: 500 },
  ];
  for (const { isPaused, ranAt, computed, next } of cases) {
    const { record, apply, fire } = withSchedule();
    fire([ranAt]);
    if (isPaused) apply("pause");
    apply("resume", { next: computed });
    assertEquals([record().info.paused, record().info.next], [false, next], `${ranAt} ${computed}`);
  }
});

Deno.test("a command for an older revision of a schedule has no effect", () => {
  const { table, record, apply } = withSchedule();
  const { revision } = record();
  apply("pause");
  assertEquals(apply("resume", { revision, next: 5 }).code, "UNAVAILABLE");
  assertEquals(apply("fire", { revision, due: 100, runs: [100], missed: 0, next: 200 }), {});
  assertEquals([apply("remove"), table.queue.jobs.size], [{}, 0]);
  for (const name of ["run", "pause", "resume", "remove"]) {
    assertEquals(apply(name).code, "SCHEDULE_NOT_FOUND");
  }
});

Deno.test("a manual run happens once a request, as the principal that set the schedule", () => {
  const { table, record, apply } = withSchedule();
  const payloadOfRun = (requestId: string) => {
    const { id } = table.apply<EnqueuedJob>("schedule-run", { name: "s", requestId });
    return JSON.parse(table.state.blobs.read(table.job(id)!.blob) as string);
  };
  const schedule = { name: "s", at: START };
  assertEquals(payloadOfRun("a"), { body: null, schedule });
  apply("set", { options: { queue: "q", body: 1 }, principal: "ann", next: 1 });
  for (const _ of [1, 2]) assertEquals(payloadOfRun("b"), { body: 1, schedule, principal: "ann" });
  assertEquals([record().info.runs, table.queue.jobs.size], [2, 2]);
});

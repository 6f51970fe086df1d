import { setImmediate as nextTurn } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { type Metric, Signal } from "../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../lib/base/io/disk/mod.ts";
import type { OutageChange } from "../../../lib/monitoring/health/mod.ts";
import { OUTAGE_CHECK_MS } from "../../../lib/monitoring/history/limits.ts";
import type { Mark } from "../../../lib/monitoring/history/mod.ts";
import { mergeMarks, mergeSteps } from "../../../lib/monitoring/history/reading/merge.ts";
import { memberMark } from "../../../lib/monitoring/history/recording/mark_watch.ts";
import { Recorder } from "../../../lib/monitoring/history/recording/mod.ts";
import type { Range, Step } from "../../../lib/monitoring/history/series.ts";
import { inFolder } from "../../support/in_folder.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A recorder whose sources and clock the test controls. */
class Member {
  readonly clock = new ManualClock();
  readonly consensus = {
    leader: "ada" as string | undefined,
    isLeading: true,
    electorate: { mayVote: (id: string) => id !== "an observer" },
  };
  readonly records = new Map<string, object>();
  readonly health = {
    programsDown: 0,
    alarms: 0,
    onOutage: new Signal<[OutageChange]>(),
    alarm: () => void this.health.alarms++,
  };
  readonly recorder: Recorder;
  lacksInstances = (): boolean => false;
  metrics: Metric[] = [];
  processGroups = [[1, "shop/web"]];
  emit: (event: object) => void = () => {};

  constructor(folder: string, time = 0) {
    this.clock.time = time;
    const node = {
      self: { name: "ada" },
      phase: "member",
      store: { followsCrash: true },
      ports: { clock: this.clock },
      events: {
        listen: (listener: Member["emit"]) => {
          this.emit = listener;
          return () => {};
        },
      },
    };
    const silent = {
      membership: { metrics: () => [], members: () => [] },
      stats: {},
      queues: {},
      disk: {},
    };
    const workers = { metrics: () => this.metrics, processGroups: () => this.processGroups };
    const sources = {
      ...silent,
      workers,
      consensus: this.consensus,
      apps: this,
      health: this.health,
    };
    this.recorder = new Recorder(node as never, sources as never, SYSTEM_FILES, folder);
  }

  async run(seconds: number): Promise<void> {
    for (let left = seconds * 1_000; left > 0; left -= OUTAGE_CHECK_MS) {
      this.clock.advance(this.clock.time + OUTAGE_CHECK_MS);
      while (this.clock.due.length === 0) await nextTurn();
    }
  }

  async series(range: Range, subject: string, field: string): Promise<unknown[]> {
    const { steps } = await this.#ask<{ steps: Step[] }>({ range, subject });
    return mergeSteps(subject, range, steps, this.clock.time).map((point) => point[field]);
  }

  async marks(): Promise<string[]> {
    const { marks } = await this.#ask<{ marks: Mark[] }>({ range: "7d" });
    return marks.map(({ time, text }) => `${Math.floor(time / 1_000)} ${text}`);
  }

  async #ask<Reply>({ range, subject }: { range: Range; subject?: string }): Promise<Reply> {
    return await this.recorder.answer(range, subject, new AbortController().signal) as Reply;
  }
}

Deno.test("an outage of 20 seconds shows in the week's view, and an election does not", () =>
  inFolder(async (folder) => {
    const ada = new Member(folder);
    ada.consensus.leader = undefined;
    await ada.run(5);
    ada.consensus.leader = "ada";
    ada.health.programsDown = 1;
    ada.health.onOutage.emit({ program: "shop/web", since: 5_000 });
    await ada.run(20);
    ada.health.programsDown = 0;
    ada.health.onOutage.emit({ program: "shop/web", since: 5_000, endedAt: 25_000 });
    await ada.run(155);
    assertEquals(await ada.series("3h", "cluster", "programsDown"), [1, 0, 0]);
    assertEquals(await ada.series("7d", "cluster", "programsDown"), [1]);
    assertEquals(await ada.series("7d", "cluster", "withoutMaster"), [0]);
    assertEquals(await ada.marks(), ["5 shop/web went down", "25 shop/web recovered after 20s"]);
  }));

Deno.test("a member alarms the master only while a program may be down", () =>
  inFolder(async (folder) => {
    const ada = new Member(folder);
    ada.metrics = [["muster_program_unready", 0, { program: "shop/web" }]];
    await ada.run(10);
    assertEquals(ada.health.alarms, 0);
    ada.metrics = [["muster_program_unready", 1, { program: "shop/web" }]];
    await ada.run(10);
    ada.metrics = [];
    ada.lacksInstances = () => true;
    await ada.run(5);
    assertEquals([ada.health.alarms, await ada.marks()], [3, []]);
  }));

Deno.test("an idle member wakes once a minute, and still notices a lost master", () =>
  inFolder(async (folder) => {
    const ada = new Member(folder);
    ada.processGroups = [];
    await ada.run(65);
    assertEquals(ada.clock.due, [120_000]);
    ada.consensus.leader = undefined;
    ada.emit({ event: "master", master: null });
    await ada.run(10);
    assertEquals(await ada.marks(), ["70 No master could be reached"]);
    await ada.recorder.stop();
    assertEquals(ada.clock.due, []);
  }));

Deno.test("a member that ends with a fatal error went down, once", () =>
  inFolder(async (folder) => {
    await new Member(folder, 1_000).recorder.stop();
    const ada = new Member(folder, 9_000);
    // The first read waits until the restart is marked.
    await ada.marks();
    assertEquals(await ada.marks(), ["1 ada went down", "9 ada came back"]);
  }));

Deno.test("counters count from 0 after a reset, except those that are replicated", () =>
  inFolder(async (folder) => {
    const ada = new Member(folder);
    for (const count of [60, 180, 30]) {
      ada.metrics = [
        ["muster_http_requests_total", count, { program: "shop/web", status: "2xx" }],
        ["muster_http_requests_total", count, { program: "shop/admin", status: "5xx" }],
        ["muster_queue_events_total", count, { queue: "mail", event: "put" }],
        ["muster_queue_events_total", count, { queue: "mail", event: "dead" }],
        ["muster_queue_jobs", 3, { queue: "mail", state: "dead" }],
      ];
      await ada.run(60);
    }
    assertEquals(await ada.series("3h", "app shop", "requestsPerSecond"), [2, 4, 1]);
    assertEquals(await ada.series("24h", "cluster", "serverErrors"), [210]);
    assertEquals(await ada.series("3h", "queue mail", "putPerSecond"), [null, 2, null]);
    assertEquals(await ada.series("3h", "queue mail", "dead"), [3, 3, 3]);
  }));

Deno.test("a crash leaves a gap and marks, and a restart repeats no mark", () =>
  inFolder(async (folder) => {
    const shop = {
      name: "shop",
      rollouts: [{ kind: "deploy", step: "failed", to: { release: 2 }, endedAt: 1_000 }],
      volumes: { data: { copies: { failover: { at: 2_000, from: "bob", to: "ada" } } } },
    };
    const before = new Member(folder);
    before.records.set("shop", shop);
    await before.run(70);
    await before.marks();
    const after = new Member(folder, 180_000);
    after.records.set("shop", shop);
    after.recorder.accept(memberMark("forged", "down", 1), "an observer");
    await after.run(60);
    assertEquals(await after.series("3h", "cluster", "calls"), [0, null, null, 0]);
    assertEquals(await after.marks(), [
      "1 Deploy of shop release 2 failed",
      "2 shop failed over from bob to ada",
      "60 ada went down",
      "180 ada came back",
    ]);
  }));

Deno.test("what several members mark is listed once, and what happens twice is listed twice", () => {
  const seconds = { cy: [0], ada: [50, 70], bob: [51, 71, 900] };
  const marks = Object.entries(seconds).flatMap(([member, times]) =>
    times.map((time) => ({ member, mark: memberMark("cy", "down", time * 1_000) }))
  );
  assertEquals(mergeMarks(marks).map(({ time, seenBy }) => `${time / 1_000} ${seenBy}`), [
    "50 ada,bob,cy",
    "71 ada,bob",
    "900 bob",
  ]);
});

Deno.test("an outage that 0.8.0 recorded for a dead member's programs stays in the chart", () => {
  // It stored the master's count last, and only the members' own counts as `programsDown`.
  const values = [1, 0, 0, ...Array<null>(9).fill(null), 2];
  const [point] = mergeSteps("cluster", "3h", [[0, 60_000, values]], 0);
  assertEquals(point?.["programsDown"], 2);
});

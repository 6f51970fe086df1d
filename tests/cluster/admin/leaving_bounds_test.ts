import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, DRAIN_MS, sleep } from "../../../lib/base/core/mod.ts";
import { DRAIN_REST_MS, LAST_ANSWER_MS } from "../../../lib/cluster/admin/limits.ts";
import { Leave, type LeaveParts } from "../../../lib/cluster/admin/leave.ts";
import { Events } from "../../../lib/cluster/admin/mod.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import { DrainingCalls } from "../../../lib/base/rpc/mod.ts";
import { Connections } from "../../../lib/base/transport/mod.ts";
import { DAEMON_STOP_MS } from "../../../lib/hosting/workers/limits.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const BOUND_MS = 10_000;

/**
 * A node of which only the leave is real: its parts say when they are done, and what was done to
 * them.
 */
class LeavingStage {
  readonly clock = new ManualClock();
  readonly done: string[] = [];
  readonly over = new AbortController();
  readonly released = Promise.withResolvers<void>();
  readonly calls = { lastAnswerAt: -Infinity };
  readonly connections: Connections;
  readonly events: NodeEvent[] = [];
  readonly leaving: Leave;
  readonly underWay = new DrainingCalls();
  /** Why the others cannot do without its vote; they can when there is none. */
  refusal: ClusterError | undefined;

  /** What each part above the rest waits for when it drains; `undefined`: it has nothing to do. */
  readonly more: { drain?: () => Promise<void> | undefined }[] = [];
  /** Whether it goes whatever that costs, as the vote is told. */
  isForced = () => false;

  /** Ends its jobs; `undefined`: it has none. */
  finishJobs = (_timeoutMs: number): Promise<void> | undefined => undefined;

  /** Resolves when its programs have ended; `undefined`: it has none. */
  programs: Promise<void> | undefined;

  constructor(calls: readonly object[] = [], boundMs: number | "default" = BOUND_MS) {
    this.connections = new Connections(this.clock, { message: () => {}, closed: () => {} });
    const events = new Events();
    events.listen((event) => this.events.push(event));
    const note = (what: string) => void this.done.push(what);
    const vote = (what: string) => {
      note(what);
      return this.refusal === undefined ? Promise.resolve() : Promise.reject(this.refusal);
    };
    const below = {
      connections: this.connections,
      rpc: Object.assign(this.calls, {
        withdraw: () => {
          this.underWay.begin(calls);
          return this.underWay;
        },
        abandon: ({ code }: ClusterError) => note(`abandon: ${code}`),
        offerAgain: () => note("offer again"),
        close: () => note("close the desk"),
      }),
      more: this.more,
      queues: { finishJobs: (timeoutMs: number) => this.finishJobs(timeoutMs) },
      workers: {
        drain: () => this.programs,
        stop: () => note("kill programs"),
        resume: () => note("resume programs"),
      },
      state: {
        leases: { releaseAll: () => this.released.promise, resume: () => note("resume leases") },
      },
      consensus: {
        departures: {
          mayLeave: () => vote("may leave"),
          leave: (isForced: () => boolean, withinMs: number) => {
            this.isForced = isForced;
            return vote(`leave within ${withinMs} ms`);
          },
        },
      },
      membership: { step: ({ type }: { type: string }) => note(`step: ${type}`) },
    };
    const context = { ports: { clock: this.clock }, events } as unknown as NodeContext;
    const parts = below as unknown as LeaveParts;
    this.leaving = new Leave(
      context,
      parts,
      this.over.signal,
      "done",
      boundMs === "default" ? undefined : boundMs,
    );
  }

  /** Closes the last links, as a node does before it ends. */
  async close(): Promise<void> {
    await this.leaving.close();
    this.done.push(`end: ${this.leaving.reason}`);
  }

  /** Lets time pass, and everything that was promised go on. */
  async at(time: number): Promise<string[]> {
    this.clock.advance(time);
    await new Promise((resolve) => setTimeout(resolve, 0));
    return this.done.splice(0);
  }
}

Deno.test("without calls, a leave releases leases and then the vote, and logs no wait", async () => {
  const stage = new LeavingStage();
  const leaving = stage.leaving.run(false);
  assertEquals(await stage.at(0), []);
  stage.released.resolve();
  assertEquals(await stage.at(400), [`leave within ${BOUND_MS - 400} ms`, "step: leave"]);
  await leaving;
  assertEquals([stage.events, stage.clock.due], [[], []]);
  // Whoever asks again waits for the same.
  await stage.leaving.run(true);
  assertEquals(await stage.at(500), []);
});

Deno.test("programs end after the last call, and are gone before a lease is given up", async () => {
  for (const endsItself of [true, false]) {
    const call = {};
    const stage = new LeavingStage([call]);
    const { promise, resolve } = Promise.withResolvers<void>();
    stage.programs = promise;
    stage.released.resolve();
    void stage.leaving.run(false);
    assertEquals(await stage.at(100), []);
    stage.underWay.over(call);
    assertEquals(await stage.at(200), ["may leave"]);
    if (endsItself) resolve();
    const at = endsItself ? 300 : 0.9 * BOUND_MS;
    assertEquals(await stage.at(at), [
      "kill programs",
      `leave within ${Math.max(BOUND_MS - at, DRAIN_REST_MS)} ms`,
      "step: leave",
    ]);
  }
});

Deno.test("leases that are not released in time hold nothing up, and the vote has its time all the same", async () => {
  const stage = new LeavingStage();
  void stage.leaving.run(false);
  assertEquals(await stage.at(0), []);
  assertEquals(await stage.at(BOUND_MS - 1), []);
  assertEquals(await stage.at(BOUND_MS), ["leave within 0 ms", "step: leave"]);
  // The calls took all the time: what is left is for leases and vote, however short the bound.
  const short = new LeavingStage([], 100);
  void short.leaving.run(false);
  assertEquals(await short.at(0), []);
  assertEquals(await short.at(DRAIN_REST_MS - 1), []);
  assertEquals(await short.at(DRAIN_REST_MS), ["leave within 0 ms", "step: leave"]);
});

Deno.test("calls in flight get nine tenths of the drain timeout, then are abandoned", async () => {
  const [answered, late] = [{}, {}];
  const stage = new LeavingStage([answered, late]);
  stage.released.resolve();
  void stage.leaving.run(false);
  assertEquals(await stage.at(0), []);
  assertEquals(stage.events, [
    { event: "leaving", reason: "done", calls: 2, withinMs: 0.9 * BOUND_MS },
  ]);
  stage.underWay.over(answered);
  assertEquals(await stage.at(0.9 * BOUND_MS - 1), []);
  assertEquals(await stage.at(0.9 * BOUND_MS), [
    "abandon: SHUTTING_DOWN",
    "may leave",
    `leave within ${DRAIN_REST_MS} ms`,
    "step: leave",
  ]);
});

Deno.test("calls that are answered in time are not abandoned", async () => {
  const call = {};
  const stage = new LeavingStage([call]);
  stage.released.resolve();
  void stage.leaving.run(false);
  await stage.at(100);
  stage.underWay.over(call);
  assertEquals(await stage.at(200), [
    "may leave",
    `leave within ${BOUND_MS - 200} ms`,
    "step: leave",
  ]);
});

Deno.test("a node that the quorum needs stays, and offers its services again", async () => {
  const stage = new LeavingStage();
  stage.refusal = new ClusterError("NO_QUORUM", "They need it");
  stage.released.resolve();
  const refused = assertRejects(() => stage.leaving.run(false), ClusterError, "They need it");
  assertEquals(await stage.at(0), [
    `leave within ${BOUND_MS} ms`,
    "offer again",
    "resume leases",
    "resume programs",
  ]);
  await refused;
  assertEquals(stage.events, [{ event: "warning", code: "NO_QUORUM", message: "They need it" }]);
});

Deno.test("a node that is no longer a member waits for nothing, and announces no leave", async () => {
  const whenever: ((stage: LeavingStage) => void)[] = [
    // It ends while the leases are released, or before they are.
    (stage) => void stage.leaving.run(false).then(() => stage.done.push("run")),
    (stage) => {
      stage.over.abort();
      void stage.leaving.run(false).then(() => stage.done.push("run"));
    },
  ];
  for (const begin of whenever) {
    const stage = new LeavingStage();
    begin(stage);
    const done = await stage.at(0);
    stage.over.abort();
    done.push(...await stage.at(0));
    assertEquals([stage.clock.due, done], [[], [`leave within ${BOUND_MS} ms`, "run"]]);
  }
});

Deno.test("connections stay open for a second after the last response, or until callers close them", async () => {
  const member = { role: "member", node: "n", channel: "data" } as const;
  const links = [new FakeLink(), new FakeLink(), new FakeLink()];
  const stage = new LeavingStage();
  for (const link of links) stage.connections.establish(link, member);
  await stage.at(5_000);
  void stage.close();
  assertEquals([await stage.at(5_000), stage.leaving.isClosing], [["close the desk"], true]);
  // Links that were made since hear it only now.
  for (const link of links) {
    assertEquals(link.take(), [{ type: "bye", reason: "done", leaving: true }]);
  }
  // An answer goes out: its caller may need a moment.
  stage.calls.lastAnswerAt = 5_500;
  assertEquals(await stage.at(5_000 + LAST_ANSWER_MS), []);
  assertEquals(await stage.at(5_500 + LAST_ANSWER_MS - 1), []);
  assertEquals(await stage.at(5_500 + LAST_ANSWER_MS), ["end: done"]);
  const closed = new LeavingStage();
  for (const link of links) {
    link.isClosed = false;
    closed.connections.establish(link, member);
  }
  void closed.close();
  assertEquals(await closed.at(0), ["close the desk"]);
  for (const [at, link] of links.entries()) {
    assertEquals(await closed.at(at), []);
    link.end({ kind: "closed", message: "they have all" });
  }
  assertEquals(await closed.at(links.length), ["end: done"]);
});

Deno.test("its last links are open no longer than the whole leave may take", async () => {
  const member = { role: "member", node: "n", channel: "data" } as const;
  const stage = new LeavingStage();
  stage.connections.establish(new FakeLink(), member);
  stage.clock.time = BOUND_MS - 300;
  stage.calls.lastAnswerAt = BOUND_MS - 300;
  void stage.close();
  assertEquals(await stage.at(BOUND_MS - 1), ["close the desk"]);
  assertEquals(await stage.at(BOUND_MS), ["end: done"]);
  // And not at all when it was ended meanwhile.
  const ended = new LeavingStage();
  ended.connections.establish(new FakeLink(), member);
  ended.over.abort();
  void ended.close();
  assertEquals(await ended.at(0), ["close the desk", "end: done"]);
});

Deno.test("higher components drain first, from the top, within the drain timeout", async () => {
  const stage = new LeavingStage();
  stage.released.resolve();
  const middle = Promise.withResolvers<void>();
  const drain = (what: string, done?: Promise<void>) => () => {
    stage.done.push(what);
    return done;
  };
  stage.more.push(
    { drain: drain("bottom", new Promise(() => {})) },
    { drain: drain("middle", middle.promise) },
    {},
    { drain: drain("top") },
  );
  void stage.leaving.run(false);
  assertEquals(await stage.at(0), ["top", "middle"]);
  middle.resolve();
  assertEquals(await stage.at(100), ["bottom"]);
  assertEquals(await stage.at(BOUND_MS - 1), []);
  assertEquals(await stage.at(BOUND_MS), [`leave within ${DRAIN_REST_MS} ms`, "step: leave"]);
});

Deno.test("a leave in progress can still be forced", async () => {
  for (const isForced of [false, true]) {
    const stage = new LeavingStage();
    void stage.leaving.run(false);
    void stage.leaving.run(isForced);
    void stage.leaving.run(false);
    stage.released.resolve();
    await stage.at(0);
    assertEquals(stage.isForced(), isForced);
  }
});

Deno.test("by default, jobs and then daemons get as long as on a reload", async () => {
  const stage = new LeavingStage([], "default");
  const released = DRAIN_MS + 1_000;
  stage.finishJobs = (timeoutMs) => {
    stage.done.push(`jobs get ${timeoutMs} ms`);
    return sleep(stage.clock, released);
  };
  stage.programs = new Promise(() => {});
  stage.released.resolve();
  void stage.leaving.run(false);
  assertEquals(await stage.at(0), [`jobs get ${DRAIN_MS} ms`]);
  assertEquals(await stage.at(released), []);
  assertEquals(await stage.at(released + DAEMON_STOP_MS), []);
  assertEquals(await stage.at(30_000), [
    "kill programs",
    `leave within ${DRAIN_REST_MS} ms`,
    "step: leave",
  ]);
});

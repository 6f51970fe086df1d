import { assertEquals } from "@std/assert";
import { MemoryStore } from "../../lib/cluster/consensus/mod.ts";
import { ClusterError, type Json, Signal } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { Lifecycle, type LivingParts } from "../../lib/node/mod.ts";
import type { ClusterIdentity, Part } from "../../lib/base/part/mod.ts";
import { DrainingCalls } from "../../lib/base/rpc/mod.ts";
import type { NodeEvent } from "../../lib/base/wire/mod.ts";
import { failureOf } from "../support/local_cluster.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { idOf } from "../support/street.ts";

const KEPT: Json = {
  ...{ id: idOf(1), cluster: idOf(9), isFounder: true, incarnation: 1 },
  ...{ address: "127.0.0.1:8001", members: [], voters: [] },
};

/** A disk that says when it is closed, and may know who the node was. */
class SeenStore extends MemoryStore {
  constructor(readonly done: string[], override readonly isDurable: boolean) {
    super();
  }

  override identity(): Json | undefined {
    return this.isDurable ? KEPT : undefined;
  }

  override close(): void {
    this.done.push("store closed");
  }
}

/** The life of a node whose parts only say what is done with them. */
function living(isKept = false) {
  const done: string[] = [];
  const note = (what: string) => () => void done.push(what);
  const part = (name: string) => ({
    ...{ name, start: note(`${name} starts`), joined: note(`${name} joins`) },
    stop: (reason: string) => void done.push(`${name} stops: ${reason}`),
  });
  const [onMember, onLeft] = [new Signal<[ClusterIdentity]>(), new Signal()];
  const votes: { refusal?: ClusterError } = {};
  const leave = () =>
    votes.refusal === undefined ? Promise.resolve() : Promise.reject(votes.refusal);
  const all: Part[] = [part("below"), { name: "silent" }, part("above")];
  const more: Pick<Part, "drain">[] = [];
  const parts = {
    ...{ all, more },
    acceptor: { stop: () => Promise.resolve(void done.push("door shut")) },
    connections: { sendBye: () => [] },
    rpc: {
      ...{ withdraw: () => new DrainingCalls(), offerAgain: note("offered again") },
      ...{ close: note("calls refused"), lastAnswerAt: -Infinity },
    },
    workers: { drain: () => undefined, resume: () => {} },
    state: { leases: { releaseAll: () => Promise.resolve(), resume: () => {} } },
    consensus: { departures: { mayLeave: leave, leave } },
    // The others see at once that it leaves.
    membership: { onLeft, step: () => onLeft.emit() },
    bootstrap: {
      onMember,
      enter: () => Promise.resolve(onMember.emit({ cluster: idOf(9), isFounder: true })),
    },
  };
  const life = new Lifecycle(systemPorts(), { port: 0, join: [] }, new SeenStore(done, isKept));
  const events: NodeEvent[] = [];
  life.events.listen((event) => events.push(event));
  const run = () => life.run(parts as unknown as LivingParts);
  return { life, all, more, onLeft, events, votes, run, take: () => done.splice(0) };
}

Deno.test("parts start and join from the bottom up, and stop from the top down before the disk is closed", async () => {
  const { life, events, run, take } = living();
  await run();
  assertEquals(take(), ["below starts", "above starts", "below joins", "above joins"]);
  await life.leave("done", 1_000, false);
  assertEquals(await life.stopped, { reason: "done" });
  assertEquals(take(), [
    ...["calls refused", "above stops: done", "below stops: done"],
    ...["door shut", "store closed"],
  ]);
  assertEquals([events[0]?.event, events.at(-1)?.event], ["ready", "stopped"]);
  await life.end("again");
  assertEquals([take(), life.phase, life.isClosing], [[], "stopped", true]);
});

Deno.test("synchronous parts start in one tick and stop in one, and the acceptor closes in a later one", async () => {
  const { life, run, take } = living();
  const running = run();
  assertEquals(take(), ["below starts", "above starts", "below joins", "above joins"]);
  await running;
  const ending = life.end("done");
  const stopped = take();
  for (let turn = 0; turn < 9; turn++) await null;
  assertEquals([stopped, take()], [["above stops: done", "below stops: done"], []]);
  await ending;
  assertEquals(take(), ["door shut", "store closed"]);
});

Deno.test("a part that needs time to stop is waited for by those below it", async () => {
  const { life, all, run, take } = living();
  await run();
  take();
  const slow = Promise.withResolvers<void>();
  all.push({ name: "slow", stop: () => slow.promise });
  const ending = life.end("done");
  for (let turn = 0; turn < 9; turn++) await null;
  assertEquals(take(), []);
  slow.resolve();
  await ending;
  assertEquals(take()[0], "above stops: done");
});

Deno.test("a node that ends while it leaves waits for none of its parts any more", async () => {
  const { life, more, run } = living();
  await run();
  let draining: AbortSignal | undefined;
  more.push({ drain: (signal) => (draining = signal, new Promise(() => {})) });
  const leaving = life.leave("done", 60_000, false);
  assertEquals(draining?.aborted, false);
  await life.end("killed");
  assertEquals(draining?.aborted, true);
  await leaving;
});

Deno.test("a left notice from membership is ignored unless the node is leaving", async () => {
  const { life, onLeft, run } = living();
  await run();
  onLeft.emit();
  for (let turn = 0; turn < 9; turn++) await null;
  assertEquals(life.phase, "member");
  await life.end("seen");
});

Deno.test("a node whose leave fails is a member again, and may leave later", async () => {
  const { life, votes, run, take } = living();
  await run();
  take();
  votes.refusal = new ClusterError("NO_QUORUM", "They need it");
  const leaving = life.leave("done", 1_000, false);
  assertEquals([life.phase, life.isClosing], ["leaving", false]);
  assertEquals((await failureOf(leaving)).code, "NO_QUORUM");
  assertEquals([life.phase, take()], ["member", ["offered again"]]);
  delete votes.refusal;
  await life.leave("at last", 1_000, false);
  assertEquals((await life.stopped).reason, "at last");
});

Deno.test("a node that fails while it tries to leave is not a member again", async () => {
  const { life, votes, run } = living();
  await run();
  votes.refusal = new ClusterError("NO_QUORUM", "They need it");
  const leaving = failureOf(life.leave("done", 1_000, false));
  const error = new ClusterError("STORE_FAILED", "full");
  life.fail(error);
  await leaving;
  assertEquals(life.phase, "stopped");
  assertEquals(await life.stopped, { reason: "full", error });
});

Deno.test("a node reports founding its cluster only once, however often it restarts", async () => {
  for (const isKept of [false, true]) {
    const { life, events, run } = living(isKept);
    await run();
    const [ready] = events;
    assertEquals(ready?.event === "ready" && ready.founded, !isKept);
    await life.end("seen");
  }
});

Deno.test("a node records its start time", () => {
  const clock = new ManualClock();
  clock.time = 7;
  const store = new SeenStore([], false);
  assertEquals(new Lifecycle({ ...systemPorts(), clock }, { port: 0 }, store).startedAt, 7);
});

Deno.test("a durable node joins only the given addresses, never the default one", () => {
  const joinOf = (isKept: boolean, options = {}) =>
    new Lifecycle(systemPorts(), { port: 0, ...options }, new SeenStore([], isKept)).options.join;
  const named = [{ host: "10.0.0.1", port: 8_002 }];
  assertEquals(joinOf(false), [{ host: "127.0.0.1", port: 8_001 }]);
  assertEquals(joinOf(true), []);
  assertEquals(joinOf(true, { join: named }), named);
});

import { assertEquals } from "@std/assert";
import {
  ETCD_CODES,
  type EtcdClient,
  EtcdError,
  type EtcdEvent,
  type EtcdWatchResponse,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { type Millis, sleep } from "../../../../lib/base/core/mod.ts";
import {
  CallerDeadline,
  kvClientOf,
  type WatchRequest,
} from "../../../../lib/cluster/state/mod.ts";
import { KeyNames } from "../../../../lib/messaging/etcd/engine/key_names.ts";
import { ETCD_WATCHES, WATCH_BUFFER_BYTES } from "../../../../lib/messaging/etcd/engine/limits.ts";
import { EtcdRequests } from "../../../../lib/messaging/etcd/engine/requests.ts";
import {
  type EtcdWatcher,
  WatchStream,
} from "../../../../lib/messaging/etcd/engine/watch_stream.ts";
import { EtcdWatches } from "../../../../lib/messaging/etcd/engine/watches.ts";
import { listenersOf } from "../../../support/listeners_of.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { FalseEtcd } from "./false_etcd.ts";
import { LeapingClock } from "./leaping_clock.ts";

/** Questions for changes to one engine, and how long their answers take. */
class Questions implements Disposable {
  readonly clock: LeapingClock = new LeapingClock();
  readonly engines: FalseEngines = new FalseEngines({ clock: this.clock });
  readonly etcd: FalseEtcd = this.engines.etcd;

  /** Which keys changed, or why nobody knows; and after how many milliseconds. */
  async ask(about: object, signal?: AbortSignal): Promise<[told: unknown, afterMs: Millis]> {
    const since = this.clock.now();
    const question = { op: "watch", ...about } as WatchRequest;
    const told = await this.engines.first.watch(question, { signal }).then(
      (answer) => answer.ok ? answer.events.map(({ key }) => key) : answer.error.code,
      ({ code }) => code,
    );
    return [told, this.clock.now() - since];
  }

  [Symbol.dispose](): void {
    this.engines[Symbol.dispose]();
  }
}

Deno.test("an invalid watch request is refused with the reason", async () => {
  using questions = new Questions();
  const table: [about: object, told: unknown][] = [
    [{}, "BAD_REQUEST"],
    [{ key: "a", prefix: "a" }, "BAD_REQUEST"],
    [{ key: "" }, "BAD_REQUEST"],
    [{ prefix: 7 }, "BAD_REQUEST"],
    [{ prefix: "" }, []],
    [{ key: "a", skip: -1 }, "BAD_REQUEST"],
    [{ key: "a", fromRevision: 0 }, "BAD_REQUEST"],
    [{ key: "a", fromRevision: 1 }, []],
    [{ key: "a", fromRevision: 1.5 }, "BAD_REQUEST"],
  ];
  for (const [about, told] of table) {
    assertEquals([about, ...await questions.ask({ waitMs: 0, ...about })], [about, told, 0]);
  }
  const now = await questions.engines.first.watch({ op: "watch", key: "a", waitMs: 0 });
  assertEquals(now, { ok: true, revision: 1, events: [], nextRevision: 2 });
  assertEquals(questions.etcd.openStreams, 1, "whoever asks what is new follows nothing yet");
});

Deno.test("a poll waits for waitMs, up to the maximum", async () => {
  using questions = new Questions();
  const table: [waitMs: unknown, afterMs: Millis][] = [
    [0, 0],
    [1, 1],
    [20_000, 20_000],
    [20_001, 20_000],
    [-1, 20_000],
    [undefined, 20_000],
  ];
  for (const [waitMs, afterMs] of table) {
    assertEquals(await questions.ask({ key: "a", fromRevision: 2, waitMs }), [[], afterMs]);
  }
  assertEquals(await questions.ask({ key: "a", waitMs: 500 }), [[], 500]);
});

Deno.test("consecutive polls share one etcd watch, which ends five seconds after the last", async () => {
  using questions = new Questions();
  const { clock, engines: { first }, etcd } = questions;
  const requests = async (about: object) => {
    const before = etcd.requests;
    await questions.ask({ waitMs: 10, ...about });
    return etcd.requests - before;
  };
  const question = { key: "a", fromRevision: 2 };
  assertEquals([await requests(question), await requests(question)], [1, 0]);
  assertEquals(await requests({ key: "b", fromRevision: 2 }), 1);
  await sleep(clock, 3_000);
  assertEquals(await requests(question), 0);
  // The other one ends meanwhile, and this one three seconds later.
  await sleep(clock, 4_000);
  assertEquals([await requests(question), etcd.openStreams], [0, 1]);
  assertEquals(await requests({ key: "b", fromRevision: 2 }), 1);
  await sleep(clock, 5_300);
  assertEquals(etcd.openStreams, 0);
  // An answer tells how far the state is, and from where to ask on.
  const { revision: at } = await kvClientOf(first).put("c", 1);
  await kvClientOf(first).put("other", 1);
  const { events, ...rest } = await first.watch({ op: "watch", key: "c", fromRevision: at }) as {
    events: unknown[];
  };
  assertEquals([events.length, rest], [1, { ok: true, revision: at + 1, nextRevision: at + 1 }]);
  // Two that ask the same at once have a watch each, and both stay.
  const both = () => Promise.all([questions.ask(question), questions.ask(question)]);
  const { revision } = await kvClientOf(first).put("a", 1);
  assertEquals(await both(), [[["a"], 0], [["a"], 0]]);
  const before = etcd.requests;
  Object.assign(question, { fromRevision: revision + 1, waitMs: 10 });
  assertEquals([await both(), etcd.requests - before], [[[[], 10], [[], 10]], 0]);
});

Deno.test("a poll fails after etcd has been silent for three seconds", async () => {
  using questions = new Questions();
  const { etcd } = questions;
  const question = { key: "a", fromRevision: 2 };
  etcd.pause();
  // That it is silent is known after two.
  assertEquals(await questions.ask(question), ["NO_QUORUM", 5_000]);
  const { details } = await failureOf(
    questions.engines.first.watch({ op: "watch", key: "b", fromRevision: 2 }),
  );
  assertEquals(details, { missing: ["10.0.0.5:2379"] }, "no doubt: nothing was to be done");
  assertEquals(await questions.ask({ ...question, waitMs: 4_000 }), [[], 4_000]);
  etcd.resume();
  assertEquals(await questions.ask({ ...question, waitMs: 6_000 }), [[], 6_000]);
});

Deno.test("a cancelled poll leaves no watch and no listener", async () => {
  using questions = new Questions();
  const ending = new AbortController();
  const listeners = listenersOf(ending.signal);
  const question = { key: "a", fromRevision: 2 };
  const asked = questions.ask(question, ending.signal);
  await sleep(questions.clock, 1_000);
  assertEquals([listeners() > 0, questions.etcd.openStreams], [true, 1]);
  ending.abort();
  assertEquals([await asked, listeners(), questions.etcd.openStreams], [
    ["CANCELLED", 1_000],
    0,
    0,
  ]);
});

Deno.test("a watch that etcd refuses fails at once", async () => {
  using questions = new Questions();
  const client = questions.etcd.client();
  const denied = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");
  const names = new KeyNames("/m/");
  const requests = new EtcdRequests(client, questions.clock, () => {});
  // Each watch is refused as soon as it begins.
  class Refusing extends WatchStream {
    override add(watcher: Parameters<WatchStream["add"]>[0]): () => void {
      queueMicrotask(() => watcher.refused(denied));
      return () => ended++;
    }
  }
  let ended = 0;
  const stream = new Refusing(requests, questions.clock);
  const watches = new EtcdWatches(names, requests, questions.clock, stream);
  const caller = new CallerDeadline(questions.clock, {});
  const about = { op: "watch", key: "a", fromRevision: 2 } as const;
  const { code, message } = await failureOf(watches.answer(about, caller));
  assertEquals([code, message.includes('prefix "/m/"'), ended], ["NOT_PERMITTED", true, 1]);
  assertEquals(await watches.deleted("a", 2, new AbortController().signal), false);
});

Deno.test("watches beyond the limit are refused", async () => {
  using etcd = new FalseEtcd({ clock: new LeapingClock() });
  const { clock } = etcd;
  const requests = new EtcdRequests(etcd.client(), clock, () => {});
  for (const [size, says] of [[ETCD_WATCHES - 1, true], [ETCD_WATCHES, "TOO_MANY"]] as const) {
    const stream = { size, add: () => () => {} } as unknown as WatchStream;
    const watches = new EtcdWatches(new KeyNames(""), requests, clock, stream);
    const about = { op: "watch", key: "a", fromRevision: 2, waitMs: 0 } as const;
    const answer = await watches.answer(about, new CallerDeadline(clock, {}));
    assertEquals(answer.ok || answer.error.code, says);
    watches.stop();
  }
});

/** Watches whose news the test tells. */
function toldWatches(): { watches: EtcdWatches; added: EtcdWatcher[]; ended: () => number } {
  const clock = new LeapingClock();
  const added: EtcdWatcher[] = [];
  let ended = 0;
  const add = (watcher: EtcdWatcher) => {
    added.push(watcher);
    return () => ended++;
  };
  const requests = new EtcdRequests({} as EtcdClient, clock, () => {});
  const stream = { size: 0, add } as unknown as WatchStream;
  const watches = new EtcdWatches(new KeyNames(""), requests, clock, stream);
  return { watches, added, ended: () => ended };
}

/** What etcd says of puts at revision 5. */
function puts(values: Record<string, string>, fragment = false): EtcdWatchResponse {
  const events = Object.entries(values).map(([key, value]): EtcdEvent => {
    const [name, bytes] = [`k/${key}`, value].map((text) => new TextEncoder().encode(text));
    const about = { createRevision: 5, modRevision: 5, version: 1, lease: 0 };
    return { type: "PUT", kv: { key: name as Uint8Array, value: bytes as Uint8Array, ...about } };
  });
  return {
    ...{ header: { clusterId: "1", memberId: "1", revision: 5 }, watchId: 1 },
    ...{ created: false, canceled: false, cancelReason: "", compactRevision: 0, fragment, events },
  };
}

Deno.test("a change cut off by a broken stream is delivered once on the next", async () => {
  const { watches, added } = toldWatches();
  const caller = new CallerDeadline(new LeapingClock(), {});
  const answer = watches.answer({ op: "watch", prefix: "", fromRevision: 5 }, caller);
  const [watcher] = added;
  watcher?.hear(puts({ a: "1" }, true));
  watcher?.restart();
  watcher?.hear(puts({ a: "1", b: "2" }));
  const told = await answer;
  assertEquals(told.ok && told.events.map(({ key }) => key), ["a", "b"]);
  watches.stop();
});

Deno.test("a full buffer pauses the watch until it is polled", async () => {
  const { watches, added, ended } = toldWatches();
  const caller = new CallerDeadline(new LeapingClock(), {});
  const about = { op: "watch", prefix: "" } as const;
  const answer = watches.answer({ ...about, fromRevision: 5 }, caller);
  added[0]?.hear(puts({ a: `"${"x".repeat(WATCH_BUFFER_BYTES - 1_000)}"` }));
  assertEquals([(await answer).ok, ended(), added.length], [true, 0, 1]);
  const next = watches.answer({ ...about, fromRevision: 6 }, caller);
  const large = puts({ a: `"${"x".repeat(WATCH_BUFFER_BYTES)}"` });
  const [event] = large.events as [EtcdEvent];
  added[0]?.hear({ ...large, events: [{ ...event, kv: { ...event.kv, modRevision: 6 } }] });
  assertEquals(ended(), 1);
  // It is taken: now there is room again.
  assertEquals([(await next).ok, added.length, added[1]?.nextRevision], [true, 2, 7]);
  watches.stop();
});

Deno.test("waiting for a key's deletion ends with it, or when it cannot be observed", async () => {
  using questions = new Questions();
  const { clock, etcd, engines: { first } } = questions;
  const requests = new EtcdRequests(etcd.client(), clock, () => {});
  const stream = new WatchStream(requests, clock);
  const watches = new EtcdWatches(new KeyNames(""), requests, clock, stream);
  const kv = kvClientOf(first);
  const { revision: old } = await kv.put("a", 1);
  const ending = new AbortController();
  const listeners = listenersOf(ending.signal);
  const [deleted, given] = ["a", "b"].map((key) => watches.deleted(key, old + 1, ending.signal));
  await kv.put("a", 2);
  await sleep(clock, 100);
  await kv.delete("a");
  assertEquals(await deleted, true);
  // It was put and deleted before anybody listened.
  assertEquals(await watches.deleted("a", old + 1, ending.signal), true);
  ending.abort();
  assertEquals([await given, await watches.deleted("a", old, ending.signal)], [false, false]);
  assertEquals([listeners(), stream.size], [0, 0]);
  const { revision } = await kv.put("a", 3);
  await first.apply({ type: "compact", revision });
  assertEquals(await watches.deleted("a", old, new AbortController().signal), false);
});

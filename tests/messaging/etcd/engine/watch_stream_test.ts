import { assertEquals } from "@std/assert";
import {
  ETCD_CODES,
  type EtcdClient,
  EtcdError,
  type EtcdStreamHandler,
  type EtcdWatchRequest,
  type EtcdWatchResponse,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { EtcdRequests } from "../../../../lib/messaging/etcd/engine/requests.ts";
import {
  type EtcdWatcher,
  WatchStream,
} from "../../../../lib/messaging/etcd/engine/watch_stream.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { bytesOf as b, textOf } from "./key_text.ts";

/** A stream that was opened, and what was said on it. */
interface Opened {
  readonly handler: EtcdStreamHandler<EtcdWatchResponse>;
  /** `KEY@REVISION as ID` for each watch that begins, `end ID` for each that ends. */
  readonly said: string[];
  isClosed: boolean;
}

/** The watches of one node, over streams whose other end is the test. */
class Streams {
  readonly clock: ManualClock = new ManualClock();
  readonly opened: Opened[] = [];
  readonly watches: WatchStream;

  constructor() {
    const open = (_: unknown, handler: Opened["handler"]) => {
      const stream: Opened = { handler, said: [], isClosed: false };
      this.opened.push(stream);
      return {
        send: (request: EtcdWatchRequest) => stream.said.push(shown(request)),
        close: () => stream.isClosed = true,
      };
    };
    const client = { open } as unknown as EtcdClient;
    this.watches = new WatchStream(new EtcdRequests(client, this.clock, () => {}), this.clock);
  }

  /** The stream that was opened last. */
  get last(): Opened {
    return this.opened.at(-1) as Opened;
  }

  /** In how many milliseconds a timer rings: there is one at the most. */
  get due(): number | undefined {
    assertEquals(this.clock.due.length <= 1, true);
    return this.clock.due[0] === undefined ? undefined : this.clock.due[0] - this.clock.time;
  }

  /** etcd says something, by default that the watch has begun. */
  tell(message: Partial<EtcdWatchResponse> = {}, stream: Opened = this.last): void {
    stream.handler.onMessage({
      header: { clusterId: "1", memberId: "1", revision: 9 },
      ...{ watchId: 1, created: true, canceled: false, cancelReason: "", compactRevision: 0 },
      ...{ fragment: false, events: [] },
      ...message,
    });
  }

  pass(ms: number): void {
    this.clock.advance(this.clock.time + ms);
  }
}

/** Follows a key, and notes what it is told. */
class Watcher implements EtcdWatcher {
  readonly told: string[] = [];
  readonly range: EtcdWatcher["range"];
  nextRevision = 5;

  constructor(key: string) {
    this.range = { key: b(key) };
  }

  restart(): void {
    this.told.push("restart");
  }

  hear({ compactRevision }: EtcdWatchResponse): void {
    this.told.push(compactRevision > 0 ? "compacted" : "news");
  }

  silent(): void {
    this.told.push("silent");
  }

  refused({ code }: EtcdError): void {
    this.told.push(`refused ${code}`);
  }

  /** What it was told since it was asked last. */
  take(): string[] {
    return this.told.splice(0);
  }
}

function shown(request: EtcdWatchRequest): string {
  if ("cancelRequest" in request) return `end ${request.cancelRequest.watchId}`;
  if (!("createRequest" in request)) return "progress";
  const { key, startRevision, watchId } = request.createRequest;
  return `${textOf(key)}@${startRevision} as ${watchId}`;
}

Deno.test("a stream that breaks is opened again, at first soon, and then every second", () => {
  const streams = new Streams();
  const watcher = new Watcher("a");
  streams.watches.add(watcher);
  const pauses: unknown[] = [];
  for (let time = 0; time < 7; time++) {
    streams.last.handler.onEnd(undefined);
    pauses.push(streams.due);
    streams.pass(streams.due as number);
  }
  assertEquals(pauses, [50, 100, 200, 400, 800, 1_000, 1_000]);
  assertEquals([streams.opened.length, new Set(watcher.take())], [
    8,
    new Set(["restart", "silent"]),
  ]);
  // Once something is heard, it is in order. It goes on from where the watch is by then.
  streams.tell();
  watcher.nextRevision = 8;
  streams.last.handler.onEnd(undefined);
  assertEquals(streams.due, 50);
  streams.pass(50);
  assertEquals(streams.last.said, ["a@8 as 1"]);
});

Deno.test("watches that come while there is no stream wait for the next", () => {
  const streams = new Streams();
  streams.watches.add(new Watcher("a"));
  streams.watches.add(new Watcher("b"));
  streams.tell();
  assertEquals(streams.last.said, ["a@5 as 1", "b@5 as 2"]);
  streams.last.handler.onEnd(undefined);
  streams.watches.add(new Watcher("c"));
  assertEquals(streams.opened.length, 1);
  streams.pass(50);
  streams.tell();
  assertEquals(streams.last.said, ["a@5 as 1", "b@5 as 2", "c@5 as 3"]);
});

Deno.test("an idle stream is probed after five seconds, and closed if it does not respond", () => {
  const streams = new Streams();
  const watcher = new Watcher("a");
  streams.watches.add(watcher);
  assertEquals(streams.due, 2_000, "the first answer is awaited");
  streams.tell();
  assertEquals(streams.due, 5_000);
  streams.pass(3_000);
  streams.tell({ created: false });
  assertEquals(streams.due, 2_000, "a message sets no timer");
  streams.pass(2_000);
  assertEquals([streams.due, streams.last.said.length], [3_000, 1]);
  streams.pass(3_000);
  assertEquals([streams.last.said.slice(1), streams.due], [["a@undefined as 2"], 2_000]);
  streams.tell({ watchId: 2 });
  assertEquals(streams.last.said.at(-1), "end 2");
  assertEquals([streams.due, watcher.take()], [5_000, ["restart", "news", "news"]]);
  streams.pass(5_000);
  streams.pass(2_000);
  assertEquals([streams.last.isClosed, watcher.take(), streams.due], [true, ["silent"], 50]);
  // Of the old stream nothing is heard any more.
  const [old] = streams.opened;
  streams.tell({}, old);
  old?.handler.onEnd(undefined);
  assertEquals([watcher.take(), streams.due], [[], 50]);
  streams.pass(50);
  streams.tell({}, old);
  old?.handler.onEnd(undefined);
  assertEquals([watcher.take(), streams.opened.length, streams.due], [["restart"], 2, 2_000]);
});

Deno.test("the stream ends with its last watch, and with its owner", () => {
  const streams = new Streams();
  const [a, c] = [new Watcher("a"), new Watcher("c")];
  const ends = [streams.watches.add(a), streams.watches.add(new Watcher("b"))];
  streams.tell();
  ends[0]?.();
  ends[0]?.();
  assertEquals([streams.last.said.slice(2), streams.watches.size], [["end 1"], 1]);
  ends[1]?.();
  assertEquals([streams.last.isClosed, streams.due, streams.last.said.length], [
    true,
    undefined,
    3,
  ]);

  const end = streams.watches.add(c);
  assertEquals(streams.opened.length, 2);
  streams.watches.stop();
  assertEquals([streams.last.isClosed, streams.due, c.take()], [true, undefined, [
    "restart",
    "silent",
  ]]);
  end();
  streams.watches.add(a);
  assertEquals([streams.opened.length, streams.due], [2, undefined]);
});

Deno.test("a watch that etcd ends is told why, and the others go on", () => {
  const streams = new Streams();
  const watchers = ["a", "b", "c", "d"].map((key) => new Watcher(key));
  for (const each of watchers) streams.watches.add(each);
  const [denied, strange, old, good] = watchers;
  streams.last.handler.onEnd(undefined);
  streams.pass(50);
  for (const each of watchers) each.take();
  // What etcd will not have has no number: it answers in the order in which it was asked.
  const refused = { watchId: -1, canceled: true };
  streams.tell({ ...refused, cancelReason: "etcdserver: permission denied" });
  streams.tell({ ...refused, cancelReason: "mvcc: duplicate watch ID" });
  streams.tell({ watchId: 3 });
  streams.tell({ watchId: 4 });
  streams.tell({ created: false, watchId: 3, canceled: true, compactRevision: 7 });
  assertEquals(denied?.take(), [`refused ${ETCD_CODES.PERMISSION_DENIED}`]);
  assertEquals(strange?.take(), ["restart", `refused ${ETCD_CODES.INVALID_ARGUMENT}`]);
  assertEquals(old?.take(), ["restart", "news", "compacted"]);
  assertEquals([good?.take(), streams.watches.size], [["restart", "news"], 1]);
  streams.tell({ created: false, watchId: 3 });
  assertEquals(old?.take(), []);
});

Deno.test("a watch refused by an old stream restarts on a new one", () => {
  const streams = new Streams();
  const [first, later] = [new Watcher("a"), new Watcher("b")];
  streams.watches.add(first);
  streams.tell();
  streams.watches.add(later);
  const refused = { canceled: true, cancelReason: "etcdserver: invalid auth token" };
  streams.tell({ ...refused, watchId: -1 });
  assertEquals([streams.opened.map(({ isClosed }) => isClosed), streams.last.said], [
    [true, false],
    ["a@5 as 1"],
  ]);
  // Where the new one says the same, it is so.
  streams.tell();
  streams.tell({ ...refused, watchId: -1 });
  assertEquals([streams.opened.length, later.take().at(-1)], [2, "refused 3"]);
});

Deno.test("the reply to a probe is not mistaken for a watch's", () => {
  const streams = new Streams();
  const [first, later] = [new Watcher("a"), new Watcher("b")];
  streams.watches.add(first);
  streams.tell();
  streams.pass(5_000);
  streams.watches.add(later);
  streams.tell({ watchId: 2 });
  assertEquals(later.take(), ["restart"]);
  streams.tell({ watchId: -1, canceled: true, cancelReason: "etcdserver: invalid auth token" });
  streams.tell();
  assertEquals([streams.opened.length, streams.last.said], [2, ["a@5 as 1", "b@5 as 3"]]);
});

Deno.test("all watches stop if another etcd replies", () => {
  const streams = new Streams();
  const watcher = new Watcher("a");
  streams.watches.add(watcher);
  streams.tell();
  streams.tell({ header: { clusterId: "2", memberId: "1", revision: 9 } });
  assertEquals(watcher.take(), ["restart", "news", "silent"]);
  assertEquals([streams.last.isClosed, streams.due, streams.watches.size], [true, undefined, 0]);
});

Deno.test("where the server assigns ids, watches are created in turn and ended by those ids", () => {
  const streams = new Streams();
  const watchers = ["a", "b", "c"].map((key) => new Watcher(key));
  const ends = watchers.map((each) => streams.watches.add(each));
  streams.tell({ watchId: 0 });
  ends[1]?.();
  assertEquals(streams.last.said.splice(0), ["a@5 as 1", "b@5 as 2"]);
  streams.tell({ watchId: 1, header: { clusterId: "0", memberId: "0", revision: 5 } });
  assertEquals(streams.last.said, ["end 1", "c@5 as 3"]);
  streams.tell({ watchId: 2 });
  for (const each of watchers) each.take();
  for (const watchId of [1, 2]) streams.tell({ watchId, created: false });
  assertEquals(watchers.map((each) => each.take()), [[], [], ["news"]]);
});

Deno.test("an oversized reply ends watches with an error, and is not requested again", () => {
  const streams = new Streams();
  const watcher = new Watcher("a");
  streams.watches.add(watcher);
  streams.last.handler.onEnd(new EtcdError(8, "too large", { answerBytes: 1e8 }));
  streams.pass(1_000);
  assertEquals([watcher.take(), streams.opened.length], [["restart", "refused 8"], 1]);
});

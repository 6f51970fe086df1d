import { assert, assertEquals } from "@std/assert";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import {
  ChunkReader,
  ChunkWriter,
  Outbox,
  Pipe,
  WIDE_STREAMS,
  WIDE_WINDOW_BYTES,
  WIDE_WINDOW_MS,
  WINDOW_BYTES,
} from "../../../lib/base/streams/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const BYTES = 65_536;
const BODY = "x".repeat(BYTES - 2);
const CHUNK = { type: "chunk", bytes: BYTES, body: BODY };

class Wire {
  readonly clock = new ManualClock();
  readonly link = new FakeLink();
  readonly #outbox = new Outbox(this);

  lane(): ReturnType<Outbox["lane"]> {
    return this.#outbox.lane(this.clock);
  }

  /** A caller that has read three wide windows, each in `ms`. */
  async caller(ms: number): Promise<Pipe> {
    const pipe = new Pipe(100);
    const reader = new ChunkReader(pipe, pipe.output);
    pipe.attachHandler(1, this.lane());
    for (let read = 0; read < 3 * WIDE_WINDOW_BYTES; read += BYTES) {
      if (read % WIDE_WINDOW_BYTES === 0) this.clock.advance(this.clock.now() + ms);
      pipe.receive(CHUNK, true);
      await reader.next();
    }
    return pipe;
  }

  /** The window that the latest message has offered. */
  get offered(): unknown {
    return this.link.sent.at(-1)?.["window"];
  }
}

/** The bytes that a pipe accepts before it fails the stream. */
function accepted(pipe: Pipe): number {
  while (pipe.closedBy === undefined) pipe.receive(CHUNK, true);
  assertEquals(pipe.closedBy.code, "BAD_MESSAGE");
  return pipe.output.sent - pipe.output.consumed;
}

Deno.test("only a fast reader offers a wide window, and it enforces what it offers", async () => {
  const wire = new Wire();
  const slow = await wire.caller(WIDE_WINDOW_MS + 1);
  assertEquals([wire.offered, accepted(slow)], [undefined, WINDOW_BYTES]);
  const fast = await wire.caller(WIDE_WINDOW_MS);
  assertEquals([wire.offered, accepted(fast)], [WIDE_WINDOW_BYTES, WIDE_WINDOW_BYTES]);
});

Deno.test("a sender that ignores the wide window is not idle while it waits", async () => {
  const wire = new Wire();
  const pipe = await wire.caller(0);
  pipe.watchIdle(wire.clock, "tail");
  for (let sent = 0; sent < WINDOW_BYTES; sent += BYTES) pipe.receive(CHUNK, true);
  for (let ms = 1; ms <= 1_000; ms++) wire.clock.advance(ms);
  assertEquals(pipe.closedBy, undefined);
});

Deno.test("a sender bounds the windows that a connection offers, in size and number", () => {
  const wire = new Wire();
  const serve = (window: JsonObject[string]): { pipe: Pipe; ahead: number } => {
    const pipe = new Pipe();
    const writer = new ChunkWriter(pipe, pipe.output);
    pipe.attachCaller(1, wire.lane());
    writer.write(BODY);
    pipe.receive({ type: "credit", bytes: BYTES, window }, false);
    while (pipe.output.hasCredit) writer.write(BODY);
    return { pipe, ahead: pipe.output.sent - BYTES };
  };
  for (const window of [null, "1e9", 1, -1, 1e6 + 0.5]) {
    assertEquals(serve(window).ahead, WINDOW_BYTES);
  }
  const wide = Array.from({ length: WIDE_STREAMS }, () => serve(1e12));
  assert(wide.every(({ ahead }) => ahead === WIDE_WINDOW_BYTES));
  assertEquals(serve(1e12).ahead, WINDOW_BYTES);
  wide[0]?.pipe.close();
  assertEquals(serve(2 * WINDOW_BYTES).ahead, 2 * WINDOW_BYTES);
});

Deno.test("a relay passes a wide window on to a connection, but not to a worker", () => {
  for (const isWorker of [false, true]) {
    const [down, up] = [new Wire(), new Wire()];
    const pipe = new Pipe();
    pipe.attachCaller(1, down.lane());
    pipe.attachHandler(2, isWorker ? { send: (message) => up.link.send(message) } : up.lane());
    pipe.receive(CHUNK, true);
    pipe.receive({ type: "credit", bytes: BYTES, window: WIDE_WINDOW_BYTES }, false);
    assertEquals(
      [up.link.sent.length, up.offered, accepted(pipe)],
      isWorker ? [1, undefined, WINDOW_BYTES] : [1, WIDE_WINDOW_BYTES, WIDE_WINDOW_BYTES],
    );
  }
});

Deno.test("a chunk that waits for its connection keeps the value that it was sent with", () => {
  const wire = new Wire();
  const pipe = new Pipe();
  pipe.attachCaller(1, wire.lane());
  wire.link.isWritable = false;
  const value = { count: 1 };
  new ChunkWriter(pipe, pipe.output).write(value);
  value.count = 2;
  wire.link.drain();
  assertEquals(JSON.stringify(wire.link.sent[0]?.["body"]), '{"count":1}');
});

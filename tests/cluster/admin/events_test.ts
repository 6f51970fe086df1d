import { assertEquals } from "@std/assert";
import { Events } from "../../../lib/cluster/admin/events.ts";
import { EVENTS_WAITING } from "../../../lib/base/core/mod.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";

const eventOf = (n: number): NodeEvent => ({ event: "warning", code: "TEST", message: `${n}` });

Deno.test("a listener that does not read in time loses the oldest events, and is told how many", async () => {
  const events = new Events();
  const stream = events.stream();
  for (let n = 1; n <= EVENTS_WAITING + 2; n++) events.emit(eventOf(n));
  events.emit({ event: "stopped", reason: "done" });
  events.emit(eventOf(0));
  const read: NodeEvent[] = [];
  for await (const event of stream) read.push(event);
  const message = "3 events were dropped: they were not read in time";
  assertEquals(read.length, EVENTS_WAITING + 1);
  assertEquals(read[0], { event: "warning", code: "OVERLOADED", message });
  assertEquals(read[1], eventOf(4));
  assertEquals(read.at(-1), { event: "stopped", reason: "done" });
});

Deno.test("a listener that reads in time loses nothing, and one that ends hears nothing more", async () => {
  const events = new Events();
  const stream = events.stream();
  for (let n = 1; n <= EVENTS_WAITING; n++) events.emit(eventOf(n));
  assertEquals((await stream.next()).value, eventOf(1));
  const heard: NodeEvent[] = [];
  const remove = events.listen((event) => heard.push(event));
  events.emit(eventOf(7));
  remove();
  events.emit(eventOf(8));
  assertEquals(heard, [eventOf(7)]);
  await stream.return();
  assertEquals((await stream.next()).done, true);
});

/** Events that know who listens. */
class CountedEvents extends Events {
  readonly listeners = new Set<object>();

  override listen(listener: (event: NodeEvent) => void): () => void {
    const remove = super.listen(listener);
    this.listeners.add(remove);
    return () => {
      this.listeners.delete(remove);
      remove();
    };
  }
}

Deno.test("a stream that its reader has ended keeps no events, whether it was read or not", async () => {
  const events = new CountedEvents();
  for (const isRead of [false, true]) {
    const stream = events.stream();
    events.emit(eventOf(1));
    assertEquals(events.listeners.size, 1);
    if (isRead) { for await (const _ of stream) break; }
    else await stream.return();
    assertEquals(events.listeners.size, 0);
  }
});

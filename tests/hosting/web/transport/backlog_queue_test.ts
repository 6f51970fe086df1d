import { assertEquals } from "@std/assert";
import { BACKLOG_TURN_MS } from "../../../../lib/hosting/web/limits.ts";
import { BacklogQueue } from "../../../../lib/hosting/web/transport/backlog_queue.ts";

Deno.test("costly tasks run in order, and the event loop turns between them", async () => {
  const queue = new BacklogQueue();
  const order: string[] = [];
  const done = Promise.withResolvers<void>();
  const task = (name: string, next: () => void) => () => {
    order.push(name);
    setTimeout(() => order.push("turn"));
    const endsAt = performance.now() + BACKLOG_TURN_MS;
    while (performance.now() <= endsAt);
    next();
  };
  queue.add(task("first", () => queue.add(task("first again", () => queue.add(done.resolve)))));
  queue.add(task("second", () => {}));
  await done.promise;
  assertEquals(order, ["first", "turn", "second", "turn", "first again", "turn"]);
});

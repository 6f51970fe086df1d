import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../lib/base/core/mod.ts";
import { HttpPart } from "../../lib/http/mod.ts";
import { ManualClock } from "../support/manual_clock.ts";

/** The part of a node that was started like that, in a world that notes what it does. */
function partOf(host: string, options: { certified?: object; insecure?: boolean } = {}) {
  const clock = new ManualClock();
  const done: string[] = [];
  const network: { statusPage?: string } = {};
  const node = {
    ports: { clock, network, ids: { next: () => "run" } },
    events: {
      listen: () => () => void done.push("hears no more"),
      emit: ({ event }: { event: string }) => void done.push(event),
    },
    options: { profile: "lan", insecure: false, certified: undefined, ...options },
  };
  const listener = {
    address: { host, port: 8_080 },
    close: () => Promise.resolve(void done.push("closed")),
  };
  const world = { listen: () => listener, connect: () => Promise.reject(new Error("nobody")) };
  const plan = { address: { host, port: 0 }, names: [] };
  return { part: new HttpPart(node as never, {} as never, plan, world), done, clock, network };
}

Deno.test("a plain cluster is open to its own machine, and a secured one to those with a token", async () => {
  const table: [host: string, options: { certified?: object; insecure?: boolean }, may: boolean][] =
    [
      ["127.0.0.1", {}, true],
      ["0.0.0.0", {}, false],
      ["0.0.0.0", { insecure: true }, true],
      ["0.0.0.0", { certified: {} }, true],
    ];
  for (const [host, options, may] of table) {
    const { part } = partOf(host, options);
    if (may) part.start();
    else assertEquals(assertThrows(() => part.start(), ClusterError).code, "NOT_PERMITTED");
    assertEquals(part.url, may ? `http://${host}:8080/` : undefined);
    await part.stop();
  }
});

Deno.test("a node tells where its page is, and leaves nothing behind when it stops", async () => {
  const { part, done, clock, network } = partOf("127.0.0.1");
  assertEquals(part.status(), { url: null, streams: 0 });
  part.start();
  assertEquals([network.statusPage, part.status()["url"]], [part.url, part.url]);
  assertEquals(done.splice(0), ["page"]);
  await part.stop();
  assertEquals([done, clock.due], [["hears no more", "closed"], []]);
});

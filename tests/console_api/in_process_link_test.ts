import { assertEquals } from "@std/assert";
import type { Link, LinkFailure, Message } from "../../lib/base/core/mod.ts";
import { inProcessDial } from "../../lib/console_api/in_process_link.ts";

/** The two ends of a new link: the gateway's, then the node's. */
function linked(): Promise<[Link, Link]> {
  return new Promise((resolve, failed) => {
    let accepted: Link;
    const dial = inProcessDial((link) => accepted = link, false);
    const connected = (link: Link) => resolve([link, accepted]);
    dial({ host: "127.0.0.1", port: 0 }, 1_000, { connected, failed });
  });
}

/** Attaches a handler, and resolves with the reason once the link has closed. */
function receive(link: Link, message: (message: Message) => void): Promise<LinkFailure> {
  return new Promise((closed) => link.attach({ message, closed }));
}

Deno.test("a handler's exception breaks an in-process link, and nothing else", async () => {
  const [gateway, node] = await linked();
  const received: string[] = [];
  const ends = Promise.all([
    receive(gateway, ({ type }) => received.push(type)),
    receive(node, ({ type }) => {
      node.send({ type: `${type}-reply` });
      throw new TypeError("a bug");
    }),
  ]);
  gateway.send({ type: "first" });
  gateway.send({ type: "second" });
  assertEquals(await ends, [
    { kind: "closed", message: "The other side closed the connection" },
    { kind: "local", message: "The connection broke: a bug" },
  ]);
  assertEquals(received, ["first-reply"]);
});

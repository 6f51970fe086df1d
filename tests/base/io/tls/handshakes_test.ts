import { assert, assertEquals } from "@std/assert";
import { Handshakes, HandshakeThrottle } from "../../../../lib/base/io/tls/handshakes.ts";
import {
  HANDSHAKE_BURST_MS,
  HANDSHAKE_PERCENT,
  HANDSHAKE_PIECE_MS,
  HANDSHAKES_AT_ONCE,
  HANDSHAKES_FOR_MEMBERS,
  HANDSHAKES_PER_ADDRESS,
} from "../../../../lib/base/io/tls/limits.ts";

Deno.test("strangers leave some handshakes to members, and members take them all", () => {
  const handshakes = new Handshakes();
  const hosts = Array.from({ length: HANDSHAKES_AT_ONCE }, (_, at) => `10.0.0.${at}`);
  const strangers = hosts.filter((host) => handshakes.begin(host, false));
  assertEquals(strangers.length, HANDSHAKES_AT_ONCE - HANDSHAKES_FOR_MEMBERS);
  const members = Array.from(
    { length: HANDSHAKES_FOR_MEMBERS + 1 },
    () => handshakes.begin("10.9.9.9", true),
  );
  assertEquals(members.filter(Boolean).length, HANDSHAKES_FOR_MEMBERS);
  assertEquals([members.at(-1), handshakes.count], [false, HANDSHAKES_AT_ONCE]);
});

Deno.test("handshakes are limited per non-member host, and a finished one frees its slot", () => {
  const handshakes = new Handshakes();
  const begin = () => handshakes.begin("10.0.0.1", false);
  for (let at = 0; at < HANDSHAKES_PER_ADDRESS; at++) assertEquals(begin(), true);
  assertEquals(begin(), false);
  handshakes.ended("10.0.0.1");
  assertEquals([begin(), begin()], [true, false]);
  assertEquals(handshakes.begin("10.0.0.2", false), true);
});

Deno.test("strangers' handshakes go on one in a turn of the event loop, and each host in its turn", async () => {
  const turns = new HandshakeThrottle();
  const gone: string[] = [];
  const all = ["a", "a", "a", "b"].map((host) => turns.wait(host).then(() => gone.push(host)));
  for (let at = 0; at < 9; at++) await null;
  assertEquals(gone, ["a"]);
  await Promise.all(all);
  assertEquals(gone, ["a", "a", "b", "a"]);
});

Deno.test("strangers that come fast wait, and none of them is turned away", async () => {
  const handshakes = new Handshakes();
  const turns = new HandshakeThrottle();
  const begunAt = performance.now();
  let done = 0;
  const one = async () => {
    if (!handshakes.begin("10.0.0.1", false)) return;
    await turns.wait("10.0.0.1");
    handshakes.ended("10.0.0.1");
    done++;
  };
  for (let at = 0; at < 5; at++) {
    await Promise.all(Array.from({ length: HANDSHAKES_PER_ADDRESS }, one));
  }
  assertEquals(done, 5 * HANDSHAKES_PER_ADDRESS);
  // The last one waits until all before it are paid for, but for the burst.
  const paidMs = ((done - 2) * HANDSHAKE_PIECE_MS - HANDSHAKE_BURST_MS) / (HANDSHAKE_PERCENT / 100);
  assert(performance.now() - begunAt >= paidMs);
});

Deno.test("when full, the longest-silent non-member handshake is evicted", () => {
  const handshakes = new Handshakes();
  const most = HANDSHAKES_AT_ONCE - HANDSHAKES_FOR_MEMBERS;
  const ended: string[] = [];
  const ends = Array.from({ length: most }, (_, at) => {
    const host = `10.0.0.${at}`;
    assert(handshakes.begin(host, false));
    const end = () => {
      handshakes.heard(end);
      handshakes.ended(host);
      ended.push(host);
    };
    handshakes.waitFor(end);
    return end;
  });
  handshakes.heard(ends[0] as () => void);
  assertEquals([handshakes.begin("10.1.0.0", false), ended], [true, ["10.0.0.1"]]);
  for (const end of ends) handshakes.heard(end);
  // All others wait for us.
  assertEquals([handshakes.begin("10.1.0.1", false), ended.length], [false, 1]);
});

import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../lib/etcd/protocol/mod.ts";
import { CallTurns } from "../../../lib/io/etcd/call_turns.ts";
import { ETCD_CALLS, ETCD_WAITING_BYTES } from "../../../lib/etcd/protocol/limits.ts";
import { listenersOf } from "../../support/listeners_of.ts";

/** Longer than any test. */
const LONG_MS = 600_000;

function full(): CallTurns {
  const turns = new CallTurns();
  for (let call = 0; call < ETCD_CALLS; call++) {
    assertEquals(turns.take(1, LONG_MS, undefined), undefined);
  }
  return turns;
}

async function codeOf(turn: Promise<void> | undefined): Promise<number> {
  return (await assertRejects(async () => await turn, EtcdError)).code;
}

Deno.test("a request waits for its turn no longer than it may, or is wanted", async () => {
  const turns = full();
  const giveUp = new AbortController();
  const late = turns.take(1, 1, undefined);
  const givenUp = turns.take(1, LONG_MS, giveUp.signal);
  const next = turns.take(1, LONG_MS, undefined);
  giveUp.abort();
  assertEquals(await codeOf(givenUp), ETCD_CODES.CANCELLED);
  assertEquals(await codeOf(late), ETCD_CODES.DEADLINE_EXCEEDED);
  // The turn goes to who still waits.
  turns.give();
  await next;
  const last = turns.take(1, LONG_MS, undefined);
  turns.close(new EtcdError(ETCD_CODES.CANCELLED, "closed"));
  assertEquals(await codeOf(last), ETCD_CODES.CANCELLED);
});

Deno.test("so many bytes of requests wait for their turn, and one more is refused with what is in the way", async () => {
  const turns = full();
  const first = turns.take(ETCD_WAITING_BYTES - 5, LONG_MS, undefined);
  const { signal } = new AbortController();
  const listeners = listenersOf(signal);
  const second = turns.take(5, LONG_MS, signal);
  const { code, message } = assertThrows(() => void turns.take(1, LONG_MS, undefined), EtcdError);
  assertEquals([code, message, listeners()], [
    ETCD_CODES.RESOURCE_EXHAUSTED,
    `${ETCD_CALLS} requests are in flight, and ${ETCD_WAITING_BYTES} more bytes are queued`,
    1,
  ]);
  for (const turn of [first, second]) {
    turns.give();
    await turn;
  }
  assertEquals(listeners(), 0);
  // All that are under way end, and as many may begin.
  for (let call = 0; call < ETCD_CALLS; call++) turns.give();
  for (let call = 0; call < ETCD_CALLS; call++) {
    assertEquals(turns.take(1, LONG_MS, undefined), undefined);
  }
  const late = turns.take(1, LONG_MS, undefined);
  assertEquals(late instanceof Promise, true);
  turns.close(new EtcdError(ETCD_CODES.CANCELLED, "closed"));
  assertEquals(await codeOf(late), ETCD_CODES.CANCELLED);
});

Deno.test("a request that stops waiting leaves room for others", async () => {
  const turns = full();
  const giveUp = new AbortController();
  const large = 16_000_000;
  const first = turns.take(large, LONG_MS, giveUp.signal);
  assertEquals(await codeOf((async () => await turns.take(large, LONG_MS, undefined))()), 8);
  giveUp.abort();
  await codeOf(first);
  const second = turns.take(large, LONG_MS, undefined);
  turns.give();
  await second;
});

import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { RequestLimiter } from "../../../../lib/base/io/etcd/request_limiter.ts";
import { ETCD_CALLS, ETCD_WAITING_BYTES } from "../../../../lib/base/etcd_protocol/limits.ts";
import { listenersOf } from "../../../support/listeners_of.ts";

/** Longer than any test. */
const LONG_MS = 600_000;

function full(): RequestLimiter {
  const limiter = new RequestLimiter();
  for (let call = 0; call < ETCD_CALLS; call++) {
    assertEquals(limiter.acquire(1, LONG_MS, undefined), undefined);
  }
  return limiter;
}

async function codeOf(slot: Promise<void> | undefined): Promise<number> {
  return (await assertRejects(async () => await slot, EtcdError)).code;
}

Deno.test("a request waits for a slot until it times out or is cancelled", async () => {
  const limiter = full();
  const giveUp = new AbortController();
  const late = limiter.acquire(1, 1, undefined);
  const givenUp = limiter.acquire(1, LONG_MS, giveUp.signal);
  const next = limiter.acquire(1, LONG_MS, undefined);
  giveUp.abort();
  assertEquals(await codeOf(givenUp), ETCD_CODES.CANCELLED);
  assertEquals(await codeOf(late), ETCD_CODES.DEADLINE_EXCEEDED);
  // The slot goes to the remaining waiter.
  limiter.release();
  await next;
  const last = limiter.acquire(1, LONG_MS, undefined);
  limiter.close(new EtcdError(ETCD_CODES.CANCELLED, "closed"));
  assertEquals(await codeOf(last), ETCD_CODES.CANCELLED);
});

Deno.test("queued requests are bounded in bytes, and the error says what is queued", async () => {
  const limiter = full();
  const first = limiter.acquire(ETCD_WAITING_BYTES - 5, LONG_MS, undefined);
  const { signal } = new AbortController();
  const listeners = listenersOf(signal);
  const second = limiter.acquire(5, LONG_MS, signal);
  const { code, message } = assertThrows(
    () => void limiter.acquire(1, LONG_MS, undefined),
    EtcdError,
  );
  assertEquals([code, message, listeners()], [
    ETCD_CODES.RESOURCE_EXHAUSTED,
    `${ETCD_CALLS} requests are in flight, and ${ETCD_WAITING_BYTES} more bytes are queued`,
    1,
  ]);
  for (const slot of [first, second]) {
    limiter.release();
    await slot;
  }
  assertEquals(listeners(), 0);
  // All requests in flight finish, and as many may start.
  for (let call = 0; call < ETCD_CALLS; call++) limiter.release();
  for (let call = 0; call < ETCD_CALLS; call++) {
    assertEquals(limiter.acquire(1, LONG_MS, undefined), undefined);
  }
  const late = limiter.acquire(1, LONG_MS, undefined);
  assertEquals(late instanceof Promise, true);
  limiter.close(new EtcdError(ETCD_CODES.CANCELLED, "closed"));
  assertEquals(await codeOf(late), ETCD_CODES.CANCELLED);
});

Deno.test("a request that stops waiting leaves room for others", async () => {
  const limiter = full();
  const giveUp = new AbortController();
  const large = 16_000_000;
  const first = limiter.acquire(large, LONG_MS, giveUp.signal);
  assertEquals(await codeOf((async () => await limiter.acquire(large, LONG_MS, undefined))()), 8);
  giveUp.abort();
  await codeOf(first);
  const second = limiter.acquire(large, LONG_MS, undefined);
  limiter.release();
  await second;
});

/**
 * What every client library, that of C included, does about a connection that it cannot trust. The
 * drivers are those of `library_cases.ts`.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { Json } from "../../lib/mod.ts";
import { codeOf, LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/polling.ts";
import { HungMember } from "./hung_member.ts";
import type { LIBRARY_CASES } from "./library_cases.ts";
import { lossyProxy } from "./lossy_proxy.ts";
import { WELCOME } from "./watched_member.ts";

/** Just enough for a library to see that its check of the connection is overdue. */
const FROZEN_MS = 2_600;
/** Just more than an address gets while others are untried. */
const SLOW_MS = 2_200;
const HUNG_MS = 60_000;
const OUTAGE_MS = 1_000;
const BRIEF = { MUSTER_TIMEOUT: "500ms" };

/** The cases, by name. */
export const CONNECTION_CASES: typeof LIBRARY_CASES = {
  async "nothing is sent to a node that is in no cluster yet"({ node, start }) {
    await using starting = new HungMember({ ...WELCOME, cluster: undefined });
    await using client = start([starting.address, node.address], BRIEF);
    assertEquals(await client.call("echo", 1), 1);
  },

  async "another cluster at the address of its member is not used"({ node, start }) {
    await using cluster = new LocalCluster();
    const first = await cluster.found();
    await using proxy = await lossyProxy(first.address);
    await using client = start([proxy.address]);
    await client.call("echo");
    proxy.redirect(node.address);
    await first.leave();
    // The first call may still find the former connection.
    await codeOf(client.call("echo"));
    assertEquals(await codeOf(client.call("echo")), "OTHER_CLUSTER");
  },

  async "the first call after a freeze avoids a closed or dead connection"({ node, start }) {
    await Promise.all((["cut", "silence"] as const).map(async (fault) => {
      await using proxy = await lossyProxy(node.address);
      await using client = start([proxy.address]);
      await client.call("echo");
      client.signal("SIGSTOP");
      const answer = delay(FROZEN_MS / 2).then(() => {
        proxy[fault]();
        return client.call("echo", fault);
      });
      await delay(FROZEN_MS);
      client.signal("SIGCONT");
      assertEquals(await answer, fault);
    }));
  },

  async "requests share one backoff, and a slow member is waited for"({ node, start }) {
    await using proxy = await lossyProxy(node.address);
    proxy.hideMembers();
    await using client = start([proxy.address]);
    await client.call("echo");
    proxy.admitAfter(Infinity);
    proxy.cut();
    let isDown = true;
    const callers = Array.from({ length: 8 }, async () => {
      while (isDown) await client.call("echo").catch(() => {});
    });
    await delay(OUTAGE_MS);
    const dials = proxy.accepted();
    proxy.admitAfter(SLOW_MS);
    isDown = false;
    await Promise.all(callers);
    assertEquals(await client.call("echo", 1), 1);
    assert(dials <= 25, `${dials} dials in ${OUTAGE_MS} ms`);
    assertEquals(proxy.accepted() - dials, 1);
  },

  async "after a failed round, a hung address does not hold up the next"({ node, start }) {
    await using hung = await lossyProxy(node.address);
    await using healthy = await lossyProxy(node.address);
    hung.admitAfter(Infinity);
    healthy.hideMembers();
    await using client = start([hung.address, healthy.address]);
    await client.call("echo");
    healthy.admitAfter(Infinity);
    healthy.cut();
    await until(async () => await codeOf(client.call("echo")) === "NO_CLUSTER");
    hung.admitAfter(HUNG_MS);
    healthy.admitAfter(0);
    // The call would time out before a library that waits for a busy node gives up on it.
    assertEquals(await client.call("echo", 1), 1);
  },
};

/** Those for libraries that have locks and workers, whose drivers can stop their own process. */
export const FROZEN_HOLDER_CASES: typeof LIBRARY_CASES = {
  async "a holder that was frozen past the TTL sees at once that its lock is lost"(
    { node, start },
  ) {
    await using client = start([node.address]);
    await client.do("lock", ["frozen", 1_000]);
    const isLost = client.do("freeze", ["frozen"]);
    await using _next = await node.lock("frozen");
    client.signal("SIGCONT");
    assertEquals(await isLost, true);
  },

  async "a handler that was frozen past its lease sees at once that it must stop"({ node, start }) {
    await using client = start([node.address]);
    const queue = node.queue("frozen");
    await queue.create({ leaseMs: 1_000 });
    const isStopped = Promise.withResolvers<Json>();
    node.handle("frozen", isStopped.resolve);
    const { id } = await queue.put("freeze");
    const working = client.do("work", ["frozen", 1, 0]);
    await until(async () => (await queue.job(id))?.state === "running");
    await until(async () => (await queue.job(id))?.state !== "running");
    await queue.cancel(id);
    client.signal("SIGCONT");
    const seen = await isStopped.promise;
    await Promise.all([client.do("stop", ["frozen"]), working]);
    await queue.delete();
    assertEquals(seen, true);
  },
};

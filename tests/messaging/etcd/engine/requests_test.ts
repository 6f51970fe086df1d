import { assertEquals, assertThrows } from "@std/assert";
import { ETCD_CODES, type EtcdClient, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { ClusterError, type Millis, sleep } from "../../../../lib/base/core/mod.ts";
import { type AskOptions, CallerDeadline } from "../../../../lib/cluster/state/mod.ts";
import { RETRY_MS } from "../../../../lib/messaging/etcd/engine/limits.ts";
import { EtcdRequests } from "../../../../lib/messaging/etcd/engine/requests.ts";
import { listenersOf } from "../../../support/listeners_of.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEtcd } from "./false_etcd.ts";
import { bytesOf as b } from "./key_text.ts";
import { LeapingClock } from "./leaping_clock.ts";

/** The requests of one node, and how they ended it. */
class Asking {
  readonly clock: LeapingClock = new LeapingClock();
  readonly etcd: FalseEtcd = new FalseEtcd({ clock: this.clock });
  readonly failures: string[] = [];
  readonly requests: EtcdRequests;
  /** How many milliseconds each try might take. */
  readonly tries: Millis[] = [];

  constructor(client: EtcdClient = this.etcd.client()) {
    this.requests = new EtcdRequests(client, this.clock, ({ code }) => this.failures.push(code));
  }

  /** Reads a key until there is an answer; what comes of it, and when. */
  async read(options: AskOptions = {}): Promise<[code: string, afterMs: Millis]> {
    const since = this.clock.now();
    const caller = new CallerDeadline(this.clock, options);
    const error = await failureOf(this.requests.repeat((timeoutMs) => {
      this.tries.push(timeoutMs);
      return this.requests.once("range", { key: b("a") }, caller, timeoutMs);
    }, caller));
    return [error.code, this.clock.now() - since];
  }
}

Deno.test("an unresponsive etcd is retried for three seconds, or until the caller's deadline", async () => {
  const table: [options: AskOptions, tries: Millis[], afterMs: Millis][] = [
    [{}, [2_000, 950], 3_000],
    [{ timeoutMs: 60_000 }, [2_000, 950], 3_000],
    [{ timeoutMs: 2_600 }, [2_000, 450], 2_500],
    [{ timeoutMs: 1_000 }, [900], 900],
    [{ timeoutMs: 1 }, [1], 1],
  ];
  for (const [options, tries, afterMs] of table) {
    const asking = new Asking();
    asking.etcd.pause();
    assertEquals(await asking.read(options), ["NO_QUORUM", afterMs]);
    assertEquals(asking.tries, tries);
  }
});

Deno.test("the last attempt has enough time, so no endpoint is wrongly marked silent", async () => {
  for (const timeoutMs of [130, 1_000, 60_000]) {
    const asking = new Asking();
    asking.etcd.kill();
    await asking.read({ timeoutMs });
    assertEquals(asking.tries.every((each) => each > RETRY_MS), true, `${asking.tries}`);
  }
});

Deno.test("a cancelled or stopped request fails at once and leaks nothing", async () => {
  const asking = new Asking();
  const { clock, etcd, requests } = asking;
  etcd.kill();
  const ending = new AbortController();
  const listeners = listenersOf(ending.signal);
  const given = asking.read({ signal: ending.signal });
  await sleep(clock, 120);
  ending.abort();
  assertEquals([await given, listeners()], [["CANCELLED", 120], 0]);
  assertEquals(await asking.read({ signal: ending.signal }), ["CANCELLED", 0]);
  const waiting = asking.read();
  await sleep(clock, 120);
  assertEquals(requests.isOver, false);
  requests.stop();
  assertEquals([await waiting, requests.isOver], [["SHUTTING_DOWN", 120], true]);
  assertEquals([clock.isIdle, asking.failures], [true, []]);
});

Deno.test("a permanent refusal is not retried", async () => {
  const { etcd, requests, clock } = new Asking();
  const table = [
    [ETCD_CODES.INVALID_ARGUMENT, "etcdserver: key is not provided", 1],
    [ETCD_CODES.INVALID_ARGUMENT, "etcdserver: authentication failed", 2],
    [ETCD_CODES.UNAVAILABLE, "etcdserver: leader changed", 2],
    [ETCD_CODES.UNKNOWN, "context deadline exceeded", 2],
    [ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied", 1],
  ] as const;
  for (const [code, text, tries] of table) {
    let asked = 0;
    etcd.refuse = () => asked++ === 0 ? new EtcdError(code, text) : undefined;
    const caller = new CallerDeadline(clock, {});
    const found = await requests.ask("range", { key: b("a") }, caller)
      .then(({ count }) => count, (error: EtcdError) => error.code);
    assertEquals([text, asked, found], [text, tries, tries === 1 ? code : 0]);
  }
});

Deno.test("requests stop if etcd loses revisions or is replaced", () => {
  const about = { clusterId: "1", memberId: "1", revision: 7 };
  const lost = new Asking();
  lost.requests.checkHeader(about, 0);
  lost.requests.checkHeader(about, 7);
  // Another member of etcd may be behind, where nobody asked for the latest.
  lost.requests.checkHeader({ ...about, revision: 5 }, 5);
  assertEquals([lost.requests.revision, lost.requests.cluster], [7, "1"]);
  const { code, message } = assertThrows(
    () => lost.requests.checkHeader({ ...about, revision: 6 }, 7),
    ClusterError,
  );
  assertEquals([code, message.includes("is at revision 6, and was at 7")], ["DIVERGED", true]);
  assertThrows(() => lost.requests.check(), ClusterError, message);
  assertEquals([lost.failures, lost.requests.isOver], [["DIVERGED"], true]);

  const swapped = new Asking();
  swapped.requests.checkHeader(about, 0);
  const other = () => swapped.requests.checkHeader({ ...about, clusterId: "2" }, 0);
  assertThrows(other, ClusterError, "its cluster is 2, and this node began with 1");
  assertEquals(swapped.failures, ["OTHER_CLUSTER"]);
});

Deno.test("only linearizable replies are checked against the latest revision", async () => {
  const key = b("a");
  const table: [name: "range" | "put" | "leaseTimeToLive", request: object, isLatest: boolean][] = [
    ["range", { key }, true],
    ["put", { key }, true],
    ["range", { key, serializable: true }, false],
    ["leaseTimeToLive", { id: 7 }, false],
  ];
  for (const [name, request, isLatest] of table) {
    let revision = 9;
    const call = () => Promise.resolve({ header: { clusterId: "1", memberId: "1", revision } });
    const { requests, clock, failures } = new Asking({ call } as unknown as EtcdClient);
    const caller = new CallerDeadline(clock, {});
    const ask = () => requests.once(name, request as { key: typeof key; id: number }, caller, 1);
    await ask();
    revision = 8;
    await ask().catch(() => {});
    assertEquals([name, failures], [name, isLatest ? ["DIVERGED"] : []]);
  }
});

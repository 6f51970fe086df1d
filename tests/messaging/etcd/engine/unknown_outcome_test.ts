import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import type { ClusterError } from "../../../../lib/base/core/mod.ts";
import { type Command, kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

const PUT = (): Command => ({ type: "put", key: "a", value: 1 });
/** After that etcd is asked again, and has done nothing. */
const OLD_TOKEN = new EtcdError(ETCD_CODES.UNAUTHENTICATED, "etcdserver: invalid auth token");
const DENIED = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");

/** What may happen to whoever waits for a command. */
type End = (engines: FalseEngines, caller: AbortController) => EtcdError | undefined;

/** What is told of a command whose first answer is lost, or not, and whose next try ends so. */
async function heard(
  commandOf: (lease: number) => Command,
  isLost: boolean,
  end: End,
): Promise<string> {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  await kvClientOf(first).put("before", 1);
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  const caller = new AbortController();
  const isIt = (name: string, request: unknown) => {
    const isChange = JSON.stringify(request).includes('"requestPut"') || name === "leaseRevoke";
    return isChange && name !== "leaseGrant";
  };
  let tries = 0;
  etcd.loses = (name, request) => isLost && isIt(name, request) && tries === 1;
  etcd.refuse = (name, request) => {
    if (!isIt(name, request)) return undefined;
    if (++tries === 2) return end(engines, caller);
    if (tries > 2) return undefined;
    return isLost ? undefined : OLD_TOKEN;
  };
  const { signal } = caller;
  return await first.apply(commandOf(lease), { signal }).then(
    (outcome) => outcome.ok ? "done" : `refused: ${outcome.error.code}`,
    ({ code, details }: ClusterError) => `${code}: ${details?.["outcome"] ?? "not done"}`,
  );
}

Deno.test("a command that etcd may have applied has an unknown outcome, however the wait ends", async () => {
  const table: [end: End, code: string][] = [
    [(_, caller) => void caller.abort(), "CANCELLED"],
    [({ first }) => void first.stop(), "SHUTTING_DOWN"],
    [({ etcd }) => void etcd.kill(), "NO_QUORUM"],
    [({ etcd }) => void etcd.replace("another"), "UNREACHABLE"],
    [() => DENIED, "NOT_PERMITTED"],
  ];
  for (const [end, code] of table) {
    assertEquals(await heard(PUT, true, end), `${code}: unknown`);
  }
  assertEquals(await heard(PUT, false, () => DENIED), "NOT_PERMITTED: not done");
});

Deno.test("every kind of write reports an unknown outcome after a lost reply", async () => {
  const name = "job";
  const table: ((lease: number) => Command)[] = [
    () => ({ type: "delete", key: "before" }),
    () => ({ type: "cas", key: "before", expect: { value: 1 }, value: 2 }),
    (lease) => ({ type: "lock-acquire", name, lease }),
    (lease) => ({ type: "lock-release", name, lease }),
    (lease) => ({ type: "lease-revoke", lease }),
    (lease) => ({ type: "session-close", session: lease }),
  ];
  for (const commandOf of table) {
    const told = await heard(commandOf, true, (_, caller) => void caller.abort());
    assertEquals(told, "CANCELLED: unknown", `${commandOf}`);
  }
});

Deno.test("an applied command whose result is unavailable is not reported as refused", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const kv = kvClientOf(first);
  await kv.put("a", 1);
  let answers = 0;
  etcd.loses = (_, request) => JSON.stringify(request).includes('"requestPut"') && answers++ === 0;
  // What it gave is reckoned from what was there before it.
  etcd.refuse = (_, request) => /"revision":\d/.test(JSON.stringify(request)) ? DENIED : undefined;
  const { code, details } = await failureOf(kv.compareAndSet("a", { value: 1 }, 2));
  assertEquals([code, details], ["NOT_PERMITTED", { outcome: "unknown" }]);
  assertEquals((await kv.get("a"))?.value, 2);
});

import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { POLICY_TABLE } from "../../../../lib/cluster/services/policy_table.ts";
import { kvClientOf, type Outcome } from "../../../../lib/cluster/state/mod.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

const SET = { type: "policies-set", service: "greet", policy: { retries: 1 } };
const DELETE = { type: "policies-delete", service: "greet" };

function said(outcome: Outcome): unknown {
  return outcome.ok ? outcome.result : outcome.error.code;
}

Deno.test("a key table returns a command's result even if etcd's reply is lost", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() }, "/m/");
  const { first, second, etcd } = engines;
  await kvClientOf(first).put("a", 1);
  const isLost = (request: unknown) => JSON.stringify(request).includes('"requestPut"');
  for (const [command, changed] of [[SET, true], [DELETE, true], [DELETE, false]] as const) {
    let answers = 0;
    etcd.loses = (name, request) => name === "txn" && isLost(request) && answers++ === 0;
    assertEquals(said(await first.applyTo(POLICY_TABLE, command)), { type: "policy", changed });
    assertEquals(answers, 2);
  }
  etcd.loses = () => false;
  assertEquals(said(await second.applyTo(POLICY_TABLE, { ...SET, policy: 7 })), "BAD_REQUEST");
  const full = "etcdserver: mvcc: database space exceeded";
  etcd.refuse = (name, request) =>
    name === "txn" && isLost(request)
      ? new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, full)
      : undefined;
  assertEquals(said(await first.applyTo(POLICY_TABLE, SET)), "NO_SPACE");
});

Deno.test("a command of a table is done once, even if its history is forgotten", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const kv = kvClientOf(first);
  await kv.put("a", 1);
  let tries = 0;
  etcd.loses = (name, request) =>
    name === "txn" && JSON.stringify(request).includes('"requestPut"') && ++tries === 1;
  etcd.refuse = (name) => {
    // Between the two tries others write, and forget what was.
    if (name !== "txn" || tries !== 1) return undefined;
    tries++;
    etcd.answer("put", { key: new TextEncoder().encode("other") }, () => {});
    const { revision } = first.status() as { revision: number };
    etcd.answer("compact", { revision: revision + 2 }, () => {});
    return undefined;
  };
  assertEquals(said(await first.applyTo(POLICY_TABLE, SET)), { type: "done", changed: true });
  assertEquals((await kv.get("$policy/greet"))?.version, 1);
});

import { assertEquals } from "@std/assert";
import { ClusterError, type Json } from "../../lib/base/core/mod.ts";
import type { KvClient } from "../../lib/mod.ts";
import { errorBody, Refusal, Workloads } from "../../scripts/dev/maelstrom/workloads.ts";

const UNKNOWN = { details: { outcome: "unknown" } };

Deno.test("an error is definite only when the request cannot have been done", () => {
  const codes: [error: unknown, code: number][] = [
    [new ClusterError("NO_QUORUM", "nobody leads"), 11],
    [new ClusterError("NO_QUORUM", "nobody answered", UNKNOWN), 0],
    [new ClusterError("NOT_A_MEMBER", "it joins"), 11],
    [new ClusterError("OVERLOADED", "the answer was lost", UNKNOWN), 0],
    [new ClusterError("TIMEOUT", "too slow"), 0],
    [new ClusterError("UNREACHABLE", "the link broke"), 0],
    [new ClusterError("SHUTTING_DOWN", "it leaves"), 13],
    [new Error("a bug"), 13],
    ["thrown text", 13],
    [new Refusal(22, "it is 5"), 22],
  ];
  for (const [error, code] of codes) {
    const { type, code: told } = errorBody(error);
    assertEquals([type, told], ["error", code], `${error}`);
  }
});

Deno.test("a transaction that others overtake again and again is a conflict", async () => {
  let written = 0;
  const kv = {
    transaction({ if: compares, then = [] }: Parameters<KvClient["transaction"]>[0]) {
      if (compares !== undefined) written++;
      const entry = { key: "k", value: [1], modRevision: 7 };
      const results = then.map(() => ({ type: "get", entry }));
      return Promise.resolve({ type: "transaction", succeeded: compares === undefined, results });
    },
  } as unknown as KvClient;
  const workloads = new Workloads(() => kv, { next: () => "id" }, "txn-list-append");
  const ask = (txn: Json) =>
    workloads.answer({ type: "txn", txn }).catch((error) => errorBody(error));
  assertEquals((await ask([["append", 5, 2]]))["code"], 30);
  assertEquals(written, 50);
  assertEquals((await ask([["r", 5, null]]))["txn"], [["r", 5, [1]]]);
  assertEquals((await ask([["remove", 5, 2]]))["code"], 12);
});

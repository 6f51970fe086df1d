import { assertEquals } from "@std/assert";
import {
  ETCD_CODES,
  EtcdError,
  isEtcdRead,
  isEtcdRefusal,
} from "../../../lib/base/etcd_protocol/mod.ts";

Deno.test("only what changes nothing may be asked of etcd twice", () => {
  const read = { requestRange: { key: "a" } };
  const write = { requestPut: { key: "a", value: "b" } };
  const table: [name: string, request: object, isRead: boolean][] = [
    ["range", {}, true],
    ["status", {}, true],
    ["put", {}, false],
    ["leaseGrant", {}, false],
    ["txn", {}, true],
    ["txn", { success: [read], failure: [read] }, true],
    ["txn", { success: [read, write] }, false],
    ["txn", { success: [read], failure: [write] }, false],
    ["txn", { success: [{ requestTxn: { success: [read] } }] }, true],
    ["txn", { success: [{ requestTxn: { failure: [write] } }] }, false],
  ];
  for (const [name, request, isRead] of table) {
    assertEquals(
      isEtcdRead(name as "txn", request as never),
      isRead,
      JSON.stringify([name, request]),
    );
  }
});

Deno.test("a refusal is certain, and an outage is not a refusal", () => {
  assertEquals(isEtcdRefusal(ETCD_CODES.PERMISSION_DENIED), true);
  assertEquals(isEtcdRefusal(14), false);
});

Deno.test("an error of etcd says whether the request went out, and where", () => {
  const plain = new EtcdError(5, "not found");
  assertEquals([plain.code, plain.message, plain.sent, plain.endpoint], [
    5,
    "not found",
    false,
    undefined,
  ]);
  assertEquals("cause" in plain, false);
  const cause = new Error("reset");
  const told = new EtcdError(14, "gone", { sent: true, endpoint: "a:1", answerBytes: 7, cause });
  assertEquals([told.sent, told.endpoint, told.answerBytes, told.cause], [true, "a:1", 7, cause]);
});

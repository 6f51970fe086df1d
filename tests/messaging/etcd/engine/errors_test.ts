import { assertEquals, assertThrows } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import type { ClusterError } from "../../../../lib/base/core/mod.ts";
import { noAnswer, refusalOf } from "../../../../lib/messaging/etcd/engine/errors.ts";

const endpoint = "10.0.0.5:2379";

/** What etcd says, with its code, and what becomes of it: an answer, or no answer at all. */
const TABLE: readonly [code: number, text: string, isAnswer: boolean, becomes: string][] = [
  [ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded", true, "NO_SPACE"],
  [ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: too many requests", false, "OVERLOADED"],
  [ETCD_CODES.INVALID_ARGUMENT, "etcdserver: request is too large", true, "TOO_LARGE"],
  [
    ETCD_CODES.INVALID_ARGUMENT,
    "etcdserver: too many operations in txn request",
    true,
    "TOO_LARGE",
  ],
  [
    ETCD_CODES.OUT_OF_RANGE,
    "mvcc: required revision is a future revision",
    true,
    "FUTURE_REVISION",
  ],
  [ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied", false, "NOT_PERMITTED"],
  [ETCD_CODES.INVALID_ARGUMENT, "etcdserver: key is not provided", true, "BAD_REQUEST"],
  [ETCD_CODES.OUT_OF_RANGE, "etcdserver: too large lease TTL", true, "BAD_REQUEST"],
];

Deno.test("each refusal of etcd has its code, and a sentence that names the endpoint", () => {
  for (const [code, text, isAnswer, becomes] of TABLE) {
    const refusal = new EtcdError(code, text, { endpoint });
    let error: { code: string; message: string };
    try {
      error = refusalOf(refusal, "/muster/").error;
      assertEquals(isAnswer, true, text);
    } catch (thrown) {
      error = thrown as ClusterError;
      assertEquals(isAnswer, false, text);
    }
    assertEquals([error.code, error.message.includes(endpoint)], [becomes, true], text);
  }
});

Deno.test("an oversized reply is not blamed on etcd", () => {
  const text = "the answer has 5000000 bytes, more than 4194304";
  const error = new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, text, { answerBytes: 5_000_000 });
  assertEquals(refusalOf(error, "").error.code, "TOO_LARGE");
});

Deno.test("an unresponsive endpoint is named with its last error", () => {
  const silent = { address: endpoint, state: "refused", lastError: "connection refused" } as const;
  const none = noAnswer([silent], undefined);
  assertEquals([none.code, none.message, none.details], [
    "NO_QUORUM",
    `No etcd with a majority answers at ${endpoint} (connection refused): check that it is ` +
    "running",
    { missing: [endpoint] },
  ]);
  const read = noAnswer([{ address: endpoint, state: "silent" }], undefined);
  assertEquals([read.message, read.details], [
    `No etcd with a majority answers at ${endpoint}: check that it is running`,
    { missing: [endpoint] },
  ]);
  const slow = noAnswer([{ address: endpoint, state: "answers" }], new Error("a reason"));
  assertEquals([slow.code, slow.message, slow.details], [
    "TIMEOUT",
    "etcd did not answer in time: a reason",
    undefined,
  ]);
  assertEquals(noAnswer([], undefined).code, "NO_QUORUM");
});

Deno.test("a key that is changed twice has a code of its own, and an unknown refusal quotes etcd", () => {
  const twice = new EtcdError(
    ETCD_CODES.INVALID_ARGUMENT,
    "etcdserver: duplicate key given in txn request",
  );
  assertEquals(refusalOf(twice, "").error.code, "DUPLICATE_KEY");
  const nobody = new EtcdError(ETCD_CODES.INVALID_ARGUMENT, "strange");
  assertEquals(refusalOf(nobody, "").error.message, 'etcd says "strange"');
  const ours = new TypeError("no error of etcd's");
  assertThrows(() => refusalOf(ours, ""), TypeError, ours.message);
});

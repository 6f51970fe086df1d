import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { encodeMessage } from "../../../../lib/base/etcd_protocol/protobuf.ts";
import { METHODS } from "../../../../lib/base/etcd_protocol/schemas.ts";
import { askOnce, type SingleCall } from "../../../../lib/base/io/etcd/single_call.ts";
import { HeldTime } from "../../../support/held_time.ts";
import { listenersOf } from "../../../support/listeners_of.ts";
import { PlayedConnection } from "./played_connection.ts";

const METHOD = METHODS.leaseGrant;
const ANSWER = encodeMessage(METHOD.response, { id: 7, ttl: 5 });
const GREETING = { ":status": 200 };
const DONE = { "grpc-status": "0" };

/** A request over a connection that the test plays. */
function asked(changes: Partial<SingleCall> = {}) {
  const played = new PlayedConnection();
  const body = encodeMessage(METHOD.request, { ttl: 9 });
  const call = { method: METHOD, body, mayChange: true, timeoutMs: 500, signal: undefined };
  const answer = askOnce(played.connection, { ...call, ...changes }, { token: "t" });
  // Whoever waits for it hears of it.
  answer.catch(() => {});
  played.told();
  return { played, answer };
}

Deno.test("an answer counts once its status is there, in whichever order they come", async () => {
  const orders: [event: string, value?: unknown][][] = [
    [["response", GREETING], ["data", ANSWER], ["trailers", DONE]],
    [["response", GREETING], ["data", ANSWER.subarray(0, 6)], ["data", ANSWER.subarray(6)], [
      "trailers",
      DONE,
    ]],
    [["data", ANSWER], ["response", GREETING], ["trailers", DONE]],
    [["response", GREETING], ["trailers", DONE], ["data", ANSWER], ["close"]],
  ];
  for (const order of orders) {
    using time = new HeldTime();
    const { signal } = new AbortController();
    const listeners = listenersOf(signal);
    const { played, answer } = asked({ signal });
    assertEquals([played.written, time.due, listeners()], [[9, "end"], [500], 1]);
    for (const [event, value] of order) played.says(event, value);
    const { id, ttl } = await answer as { id: number; ttl: number };
    assertEquals([id, ttl, time.due, listeners()], [7, 5, [], 0]);
  }
});

Deno.test("an invalid response gets the most informative error", async () => {
  const { INTERNAL, UNAVAILABLE, PERMISSION_DENIED } = ETCD_CODES;
  const not = (what: string) => `invalid response from etcd: ${what}`;
  const compressed = Uint8Array.of(1, 0, 0, 0, 0);
  const refusal = { "grpc-status": "7", "grpc-message": "no" };
  const table: [order: [event: string, value?: unknown][], code: number, message: string][] = [
    [[["response", { ":status": 404 }]], INTERNAL, not("HTTP 404")],
    [[["response", { ...GREETING, ...refusal }]], PERMISSION_DENIED, "no"],
    [[["response", GREETING], ["trailers", refusal]], PERMISSION_DENIED, "no"],
    [[["response", GREETING], ["data", ANSWER], ["trailers", refusal]], PERMISSION_DENIED, "no"],
    [[["data", compressed], ["response", { ":status": 404 }]], INTERNAL, not("HTTP 404")],
    [
      [["data", compressed], ["response", GREETING]],
      ...[INTERNAL, not("unexpected compressed message")] as const,
    ],
    [
      [["response", GREETING], ["data", ANSWER], ["data", ANSWER]],
      INTERNAL,
      not("it was sent twice"),
    ],
    [
      [["response", GREETING], ["data", ANSWER], ["close"]],
      INTERNAL,
      not("it ends without a status"),
    ],
    [
      [["response", GREETING], ["data", ANSWER.subarray(1, 3)], ["close"]],
      INTERNAL,
      not("it is truncated"),
    ],
    [[["response", GREETING], ["trailers", DONE], ["close"]], INTERNAL, not("it is empty")],
    [[["reset"], ["close"]], UNAVAILABLE, "the connection broke"],
  ];
  for (const [order, code, message] of table) {
    const { played, answer } = asked();
    for (const [event, value] of order) {
      if (event === "reset") played.reset();
      else played.says(event, value);
    }
    const error = await assertRejects(() => answer, EtcdError);
    assertEquals([error.code, error.message], [code, message]);
  }
});

Deno.test("a request that is cancelled or times out resets its stream", async () => {
  using time = new HeldTime();
  const late = asked();
  time.pass(499);
  assertEquals(late.played.told(), []);
  time.pass(1);
  const error = await assertRejects(() => late.answer, EtcdError);
  assertEquals([error.code, error.message, late.played.told()], [
    ETCD_CODES.DEADLINE_EXCEEDED,
    "no answer in 500 ms",
    ["cancel"],
  ]);
  const giveUp = new AbortController();
  const unwanted = asked({ signal: giveUp.signal });
  giveUp.abort();
  const { code } = await assertRejects(() => unwanted.answer, EtcdError);
  assertEquals([code, unwanted.played.told(), time.due], [ETCD_CODES.CANCELLED, ["cancel"], []]);
  assertThrows(() => asked({ signal: AbortSignal.abort() }), EtcdError, "cancelled");
});

Deno.test("a change may have been made unless etcd itself refused it", async () => {
  const broken = new EtcdError(ETCD_CODES.UNAVAILABLE, "unresponsive");
  const table: [mayChange: boolean, status: string | undefined, sent: boolean][] = [
    [true, "7", false],
    [true, "14", true],
    [false, "14", false],
    [true, undefined, true],
    [false, undefined, false],
  ];
  for (const [mayChange, status, sent] of table) {
    const { played, answer } = asked({ mayChange });
    played.error = status === undefined ? broken : undefined;
    if (status === undefined) played.says("close");
    else played.says("trailers", { "grpc-status": status, "grpc-message": "no" });
    const error = await assertRejects(() => answer, EtcdError);
    assertEquals([error.sent, error.message], [sent, status === undefined ? broken.message : "no"]);
  }
});

import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { MessageStream } from "../../../../lib/base/io/etcd/message_stream.ts";
import { encodeMessage } from "../../../../lib/base/etcd_protocol/protobuf.ts";
import { METHODS } from "../../../../lib/base/etcd_protocol/schemas.ts";
import { PlayedConnection } from "./played_connection.ts";

const METHOD = METHODS.leaseKeepAlive;

/** A stream over a connection that the test plays, and all that is told of it. */
function opened() {
  const played = new PlayedConnection();
  const note = (what: string) => () => played.note(what);
  const messages = new MessageStream<{ id: number }, { id: number }>(METHOD, {
    onMessage: ({ id }) => played.note(`lease ${id}`),
    onEnd: (error) => played.note(`end: ${error?.message ?? "in order"}`),
  }, note("over"));
  const start = () => {
    messages.start(played.connection, { token: "t" }, {
      heard: note("heard"),
      failed: note("failed"),
    });
    return played.told();
  };
  return { messages, played, start };
}

const answer = (id: number) => encodeMessage(METHOD.response, { id, ttl: 5 });

Deno.test("requests sent before there is a connection go out first, and once", () => {
  const { messages, played, start } = opened();
  for (const id of [1, 2]) messages.send({ id });
  assertEquals([played.written.splice(0), played.told()], [[], []]);
  assertEquals(start(), [`${METHOD.path} token`, "expect"]);
  assertEquals(played.written.splice(0), [1, 2]);
  messages.send({ id: 3 });
  assertEquals([played.written.splice(0), played.told()], [[3], ["expect"]]);
});

Deno.test("answers are told as they come, in pieces or several at once", () => {
  const { played, start } = opened();
  start();
  assertEquals(played.says("response", { ":status": 200 }), []);
  const [one, two] = [answer(1), answer(2)];
  assertEquals(played.says("data", one.subarray(0, 3)), ["hear", "heard"]);
  const rest = Uint8Array.from([...one.subarray(3), ...two]);
  assertEquals(played.says("data", rest), ["hear", "heard", "lease 1", "lease 2"]);
});

Deno.test("a stream ends once, with the first reason, and delivers nothing more", () => {
  const over = ["failed", "cancel", "over"];
  const table: [event: string, value: unknown, why: string][] = [
    ["response", { ":status": 503 }, "invalid response from etcd: HTTP 503"],
    ["response", { ":status": 200, "grpc-status": "7", "grpc-message": "no%20way" }, "no way"],
    ["trailers", { "grpc-status": "0" }, "in order"],
    ["trailers", { "grpc-status": "14", "grpc-message": "no leader" }, "no leader"],
    ["trailers", {}, "invalid response from etcd: it ends without a status"],
    ["close", undefined, "the connection broke"],
  ];
  for (const [event, value, why] of table) {
    const { messages, played, start } = opened();
    start();
    assertEquals(played.says(event, value), [...over, `end: ${why}`], why);
    for (const [late, more] of [["data", answer(1)], ["trailers", {}], ["close", undefined]]) {
      assertEquals(played.says(String(late), more), []);
    }
    messages.send({ id: 1 });
    messages.close();
    assertEquals([played.written.splice(0), played.told()], [[], []]);
  }
  const { played, start } = opened();
  start();
  const [heard, , ...ended] = played.says("data", Uint8Array.of(1, 0, 0, 0, 0));
  assertEquals([heard, ended.at(-1)?.includes("compressed")], ["hear", true]);
});

Deno.test("a broken connection reports its own reason", () => {
  const { played, start } = opened();
  start();
  played.error = new EtcdError(ETCD_CODES.UNAVAILABLE, "no sign of life");
  assertEquals(played.says("close").at(-1), "end: no sign of life");
});

Deno.test("one that is closed before it has a connection begins none", () => {
  const { messages, played, start } = opened();
  messages.send({ id: 1 });
  messages.close();
  assertEquals([played.told(), start()], [["over"], []]);
});

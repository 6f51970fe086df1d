import { assertEquals, assertMatch } from "@std/assert";
import type { ClusterError, JsonObject } from "../../../../lib/base/core/mod.ts";
import { ABOUT_CHARACTERS } from "../../../../lib/hosting/workers/limits.ts";
import { MessageCodec } from "../../../../lib/hosting/workers/programs/message_codec.ts";
import { DaemonCodec, PlainCodec } from "../../../../lib/hosting/workers/programs/plain_codec.ts";
import type { Listener, WorkerCall } from "../../../../lib/hosting/workers/programs/codec.ts";
import { WorkerCalls } from "../../../../lib/hosting/workers/programs/worker_calls.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** What is heard of a worker, in words. */
class Heard implements Listener {
  readonly all: unknown[] = [];

  ready(how: object): void {
    this.all.push(["ready", how]);
  }
  answered(call: number, body: unknown): void {
    this.all.push(["answered", call, body]);
  }
  skipped(call: number, error: ClusterError): void {
    this.failed(call, error);
  }

  failed(call: number, { code, message, retryable }: ClusterError): void {
    this.all.push(["failed", call, code, message, retryable]);
  }
  heard(): void {
    this.all.push("heard");
  }
  faulty(reason: string, shownBy?: number, output?: string): void {
    this.all.push(["faulty", output === undefined ? reason : `${reason}: ${output}`, shownBy]);
  }
  log(text: string, level?: string, trace?: string): void {
    this.all.push(["log", text, level, trace]);
  }
  strayLine(text: string): void {
    this.all.push(["stray", text]);
  }
  take(): unknown[] {
    return this.all.splice(0);
  }
}

const CALL: WorkerCall = {
  ...{ service: "greet", body: '{"name":"Ada"}', timeoutMs: 500, from: "n1", client: undefined },
  ...{ trace: undefined, traceparent: undefined },
};
const TRACE = "0af7651916cd43dd8448eb211c80319c";

/** A worker of "greet" and "bye" that may have four calls at once, and speaks messages. */
function messages() {
  const heard = new Heard();
  const sent: string[] = [];
  const made: string[] = [];
  const given: AbortSignal[] = [];
  const write = (line: string) => void sent.push(line);
  const parent = { timeoutMs: 100, traceparent: `00-${TRACE}-b7ad6b7169203331-01` };
  const own = new WorkerCalls(
    (call) => call === 1 ? parent : undefined,
    (service, _body, options) => {
      made.push(service);
      given.push(options.signal as AbortSignal);
      return new Promise(() => {});
    },
    write,
  );
  const node = { id: "n1", name: "ada", address: "127.0.0.1:8001" };
  const greeting = { program: "greeter", services: ["greet", "bye"], worker: 1, concurrency: 4 };
  const codec = new MessageCodec({ ...greeting, node }, write, heard, own, new ManualClock());
  return {
    codec,
    heard,
    made,
    /** Which of the calls that it made were given up. */
    givenUp: () => given.map(({ aborted }) => aborted),
    /** The worker writes that. */
    say: (message: JsonObject | string) => {
      codec.line(typeof message === "string" ? message : JSON.stringify(message));
      return heard.take();
    },
    sent: () => sent.splice(0).map((line) => JSON.parse(line)),
  };
}

Deno.test("a worker is sent hello, calls, cancellations and drain", () => {
  const { codec, sent } = messages();
  codec.begin();
  codec.call(7, CALL);
  codec.cancel(7, "timeout");
  codec.ping();
  codec.drain();
  const [{ type, program, services, concurrency }, ...rest] = sent();
  assertEquals([type, program, services, concurrency], ["hello", "greeter", ["greet", "bye"], 4]);
  assertEquals(rest, [
    { type: "call", id: 7, service: "greet", timeoutMs: 500, from: "n1", body: { name: "Ada" } },
    { type: "cancel", id: 7, reason: "timeout" },
    { type: "ping" },
    { type: "drain" },
  ]);
});

Deno.test("a worker says what it serves and how many calls it takes, and no more than it may", () => {
  const ready = (more: JsonObject) => messages().say({ type: "ready", ...more });
  const about = { version: null, description: null };
  assertEquals(ready({}), [["ready", { isPinged: false, about }]]);
  assertEquals(ready({ concurrency: 1 }), [["ready", { isPinged: false, about, concurrency: 1 }]]);
  const some = { services: ["bye"], concurrency: 4, ping: true };
  const text = { version: "1.4", description: "x".repeat(ABOUT_CHARACTERS + 1) };
  assertEquals(ready({ ...some, ...text }), [["ready", {
    ...{ isPinged: true, services: ["bye"], concurrency: 4 },
    about: { version: "1.4", description: "x".repeat(ABOUT_CHARACTERS) },
  }]]);
  assertEquals(ready({ services: ["bye", "other"] }), [
    ["faulty", 'it announced ["bye","other"], but its program offers greet, bye', undefined],
  ]);
  for (const concurrency of [0, 5, "2"]) {
    const reason = `it requested a concurrency of ${JSON.stringify(concurrency)}: expected 1 to 4`;
    assertEquals(ready({ concurrency }), [["faulty", reason, undefined]]);
  }
});

Deno.test("a worker's replies, errors and log messages are parsed, even with missing fields", () => {
  const { say } = messages();
  const table: [message: JsonObject | string, heard: unknown][] = [
    [{ type: "reply", id: 3, body: [1] }, ["answered", 3, [1]]],
    [{ type: "reply", id: 3 }, ["answered", 3, null]],
    [{ type: "reply", body: 1 }, ["stray", '{"type":"reply","body":1}']],
    [
      { type: "error", id: 3, code: "NO_SPACE", message: "Full", retryable: true },
      ["failed", 3, "NO_SPACE", "Full", true],
    ],
    [{ type: "error", id: 3 }, ["failed", 3, "HANDLER_FAILED", "The worker gave no reason", false]],
    [{ type: "error", message: "of no call" }, [
      "stray",
      '{"type":"error","message":"of no call"}',
    ]],
    [{ type: "pong" }, "heard"],
    ["Listening on port 80", ["stray", "Listening on port 80"]],
    ["{not JSON", ["stray", "{not JSON"]],
    ['{"level":"info"}', ["stray", '{"level":"info"}']],
  ];
  for (const [message, heard] of table) assertEquals(say(message), [heard]);
  assertEquals(say({ type: "log", message: "ready", level: "warning", fields: { n: 1 } }), [
    ["log", 'ready {"n":1}', "warning", undefined],
    "heard",
  ]);
  assertEquals(say({ type: "log", message: { odd: 1 }, level: "loud", parent: 1 }), [
    ["log", '{"odd":1}', "info", TRACE],
    "heard",
  ]);
});

Deno.test("a reply that is not JSON fails its call with the place, and not any other line", () => {
  const { say } = messages();
  // As Python's json.dumps writes what it has no number for.
  const [log, failed] = say('{"type": "reply", "id": 7, "body": {"mean": NaN}}') as string[][];
  const reason = /^The worker's reply is not JSON: .*'N'.*NaN/;
  assertEquals([log?.[0], log?.[2], failed?.slice(0, 3)], ["log", "error", [
    ...["failed", 7, "HANDLER_FAILED"],
  ]]);
  for (const text of [log?.[1], failed?.[3]]) assertMatch(text as string, reason);
  const other = '{"type": "log", "body": {"type": "reply", "id": 7, "n": NaN}}';
  assertEquals(say(other), [["stray", other]]);
});

Deno.test("the reason for stopping a worker, which viewers see, quotes none of its output", () => {
  const { codec, say, heard } = messages();
  const reasons: string[] = [];
  heard.faulty = (reason) => void reasons.push(reason);
  for (const id of [1, 2]) codec.call(id, CALL);
  say('{"type": "reply", "body": private}');
  assertEquals(reasons, ["its reply is not JSON"]);
});

Deno.test("a worker's nested calls are cancelled with their parent, and all when the worker ends", () => {
  const { codec, say, givenUp } = messages();
  say({ type: "ready" });
  say({ type: "call", id: 1, service: "other", parent: 1 });
  say({ type: "call", id: 2, service: "other" });
  codec.cancel(1, "cancelled");
  assertEquals(givenUp(), [true, false]);
  codec.ended();
  assertEquals(givenUp(), [true, true]);
});

Deno.test("a worker may call before it is ready, and its nested calls are cancelled with their parent", () => {
  const { codec, say, sent, made } = messages();
  say({ type: "call", id: 1, service: "other" });
  assertEquals([sent(), made], [[], ["other"]]);
  say({ type: "call", id: 1, service: "other" });
  assertEquals(sent().map(({ message }) => message), ["Call 1 is already in flight"]);
  say({ type: "cancel", id: 1 });
  say({ type: "call", id: 1, service: "again" });
  assertEquals([sent(), made], [[], ["other", "again"]]);
  codec.ended();
});

/** A filter that writes a line for a line. */
function plain() {
  const heard = new Heard();
  const sent: string[] = [];
  const codec = new PlainCodec((line) => void sent.push(line), heard);
  /** It gets a call, and has the time to read it. */
  const call = async (id: number) => {
    codec.call(id, CALL);
    await null;
  };
  return { codec, heard, sent, call };
}

Deno.test("the line that a plain program writes answers the line that it read", async () => {
  const { codec, heard, sent, call } = plain();
  codec.begin();
  for (const id of [1, 2]) {
    await call(id);
    codec.line(`{"id":${id}}`);
  }
  assertEquals(sent, [CALL.body, CALL.body]);
  assertEquals(heard.take(), [["answered", 1, { id: 1 }], ["answered", 2, { id: 2 }]]);
  await call(3);
  codec.line("no JSON");
  const reason = "it answered with a line that is not JSON (jq needs -c): no JSON";
  assertEquals(heard.take(), [["faulty", reason, 3]]);
});

Deno.test("a plain program that writes a surplus line is faulty", async () => {
  const reason = (line: string) => `it wrote more than a line for a call (jq needs -c): ${line}`;
  const early = plain();
  early.codec.line("x".repeat(201));
  assertEquals(early.heard.take(), [["faulty", reason(`${"x".repeat(200)}…`), undefined]]);
  early.codec.line("x".repeat(200));
  assertEquals(early.heard.take(), [["faulty", reason("x".repeat(200)), undefined]]);
  const twice = plain();
  await twice.call(1);
  for (const line of ["1", "2"]) twice.codec.line(line);
  assertEquals(twice.heard.take(), [["answered", 1, 1], ["faulty", reason("2"), undefined]]);
  const late = plain();
  await late.call(1);
  late.codec.line("1");
  // The next call goes out in the very turn in which a second line for the first one comes.
  late.codec.call(2, CALL);
  late.codec.line("2");
  assertEquals(late.heard.take(), [["answered", 1, 1], ["faulty", reason("2"), undefined]]);
});

Deno.test("a plain program that has never answered in time is told, once, that it may buffer", async () => {
  const { codec, heard, call } = plain();
  await call(1);
  codec.cancel(1, "cancelled");
  assertEquals(heard.take(), []);
  codec.cancel(1, "timeout");
  codec.cancel(1, "timeout");
  const told = heard.take() as string[][];
  assertEquals(told.map(([what, text, level]) => [what, text?.slice(0, 20), level]), [
    ["log", "no line came before ", "warning"],
  ]);
  const answering = plain();
  await answering.call(1);
  answering.codec.line("1");
  await answering.call(2);
  answering.codec.cancel(2, "timeout");
  assertEquals(answering.heard.take(), [["answered", 1, 1]]);
});

Deno.test("all of a daemon's output is logged", () => {
  const heard = new Heard();
  new DaemonCodec(heard).line('{"type":"ready"}');
  assertEquals(heard.take(), [["log", '{"type":"ready"}', undefined, undefined]]);
});

import { assertEquals } from "@std/assert";
import {
  ClusterError,
  type JsonObject,
  type Message,
  type Standing,
} from "../../../lib/base/core/mod.ts";
import { AdmissionRequests } from "../../../lib/cluster/security/admission_requests.ts";
import { ADMISSIONS_AT_ONCE } from "../../../lib/cluster/security/rules/mod.ts";
import { Connection } from "../../../lib/base/transport/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { settle } from "../../support/settle.ts";

const ADMIT: Message = { type: "admit", id: 1, token: "j1", proof: "p", node: "n", request: "r" };

Deno.test("a wrong token is counted, and each question takes a link of its own", async () => {
  const asked: JsonObject[] = [];
  const leader = (body: JsonObject) => {
    asked.push(body);
    return Promise.reject(new ClusterError("TOKEN_INVALID", "wrong"));
  };
  let wrong = 0;
  const { messages } = new AdmissionRequests(
    { leader },
    { note: () => void wrong++ },
    () => Promise.resolve([]),
  );
  const codes: unknown[] = [];
  for (const message of [ADMIT, { ...ADMIT, token: 5 }]) {
    const link = new FakeLink();
    const peer = { role: "client", node: undefined, channel: "data" } as const;
    const connection = new Connection(link, peer, { message: () => {}, closed: () => {} });
    messages["admit"]?.receive(connection, message as Message, 100);
    for (let round = 0; round < 3; round++) await settle();
    codes.push(link.sent[0]?.["code"], link.isClosed);
  }
  assertEquals(codes, ["TOKEN_INVALID", true, "BAD_REQUEST", true]);
  assertEquals([wrong, asked.length, asked[0]?.["op"]], [1, 1, "admit"]);
});

Deno.test("strangers never have more than a few requests under way, and one a link", async () => {
  const waiting: PromiseWithResolvers<JsonObject>[] = [];
  const leader = () => {
    const answer = Promise.withResolvers<JsonObject>();
    waiting.push(answer);
    return answer.promise;
  };
  const { messages } = new AdmissionRequests(
    { leader } as never,
    { note: () => {} },
    () => Promise.resolve([]),
  );
  const ask = () => {
    const link = new FakeLink();
    const peer = { role: "client", node: undefined, channel: "data" } as const;
    const connection = new Connection(link, peer, { message: () => {}, closed: () => {} });
    for (let round = 0; round < 3; round++) messages["admit"]?.receive(connection, ADMIT, 100);
    return link;
  };
  const first = ask();
  await settle();
  assertEquals([waiting.length, first.sent.map(({ code }) => code)], [1, [
    "OVERLOADED",
    "OVERLOADED",
  ]]);
  for (let more = 0; more < 2 * ADMISSIONS_AT_ONCE; more++) ask();
  await settle();
  assertEquals(waiting.length, ADMISSIONS_AT_ONCE);
  for (const answer of waiting.splice(0)) answer.resolve({});
  await settle();
  // Who was answered makes room.
  ask();
  await settle();
  assertEquals([waiting.length, first.sent.at(-1)?.type], [1, "admit"]);
});

Deno.test("a certificate is renewed for the member that shows its last one, and for nobody else", async () => {
  const asked: JsonObject[] = [];
  const leader = (body: JsonObject) => (asked.push(body), Promise.resolve({}));
  const { messages } = new AdmissionRequests(
    { leader },
    { note: () => {} },
    () => Promise.resolve([]),
  );
  const renew = { type: "renew", id: 1, node: "ada", request: "r", key: "k", signature: "s" };
  const answers: unknown[] = [];
  for (
    const standing of [
      { standing: "stranger" },
      { standing: "member", identity: { id: "eve" } },
      { standing: "may-renew", identity: { id: "ada" } },
    ]
  ) {
    const link = Object.assign(new FakeLink(), { standing: standing as Standing });
    const peer = { role: "client", node: undefined, channel: "data" } as const;
    const connection = new Connection(link, peer, { message: () => {}, closed: () => {} });
    messages["renew"]?.receive(connection, renew, 100);
    for (let round = 0; round < 3; round++) await settle();
    answers.push(link.sent[0]?.["code"] ?? link.sent[0]?.type);
  }
  assertEquals(answers, ["UNAUTHENTICATED", "UNAUTHENTICATED", "renew"]);
  assertEquals(asked.length, 1);
});

import { assertEquals } from "@std/assert";
import type { LinkFailure } from "../../../lib/base/core/mod.ts";
import { Client } from "../../../lib/messaging/client/mod.ts";
import { clientOn } from "../../support/client_on.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { type House, Street } from "../../support/street.ts";

Deno.test("a member's error before it disconnects becomes the error of all requests", async () => {
  const link = new FakeLink();
  const client = await clientOn(link);
  const asked = failureOf(client.request({ type: "status" }, 1_000));
  link.receive({ type: "error", code: "TOKEN_EXPIRED", message: "Its time is over" });
  link.end({ kind: "closed", message: "The other side closed" });
  assertEquals([(await asked).code, (await asked).message], ["UNREACHABLE", "Its time is over"]);
  const { code, message } = await failureOf(client.request({ type: "status" }, 1_000));
  assertEquals([code, message], ["TOKEN_EXPIRED", "Its time is over"]);
  const called = await failureOf(client.call({ service: "s", body: null }));
  assertEquals(called.code, "TOKEN_EXPIRED");
});

Deno.test("a member that says good-bye is left once it has answered, and not before", async () => {
  const link = new FakeLink();
  const client = await clientOn(link);
  const answers = [1, 2].map(() => client.request({ type: "status" }, 1_000));
  const ids = link.take().map(({ id }) => id);
  link.receive({ type: "bye", reason: "it leaves" });
  link.receive({ type: "status", id: ids[0], name: "ada" });
  assertEquals(link.isClosed, false);
  assertEquals((await failureOf(client.call({ service: "s", body: null }))).code, "SHUTTING_DOWN");
  link.receive({ type: "status", id: ids[1], name: "ada" });
  assertEquals([link.isClosed, (await Promise.all(answers)).length], [true, 2]);
});

Deno.test("a missing network permission is reported as such, and otherwise as no member answering", async () => {
  const denied: LinkFailure = { kind: "unpermitted", message: "--allow-net" };
  const refused: LinkFailure = { kind: "refused", message: "nothing listens there" };
  const table: [houses: LinkFailure[], code: string][] = [
    [[denied, denied], "NOT_PERMITTED"],
    [[denied, refused], "NO_CLUSTER"],
    [[refused], "NO_CLUSTER"],
  ];
  for (const [houses, code] of table) {
    const street = new Street(houses);
    const failing = failureOf(Client.connect(street.ports, street.addresses));
    const [error] = await street.comesTo(failing);
    assertEquals(error.code, code);
    assertEquals(error.message.includes("10.0.0.0:8001"), true, error.message);
  }
});

Deno.test("among several addresses' answers, the one that says most about the meant cluster counts", async () => {
  const says = (code: string): House => ({
    afterMs: 10,
    says: { type: "refuse", code, message: `said ${code}`, retryable: false },
  });
  const refused: House = { kind: "refused", message: "nothing listens there" };
  const table: [houses: House[], code: string, words: string][] = [
    [[refused, says("TOKEN_INVALID")], "TOKEN_INVALID", "10.0.0.1:8001: said TOKEN_INVALID"],
    [[says("TOKEN_INVALID"), says("NOT_A_MEMBER")], "NOT_A_MEMBER", "said NOT_A_MEMBER"],
    [
      [says("NOT_A_MEMBER"), says("OTHER_CLUSTER")],
      "OTHER_CLUSTER",
      "The cluster at 10.0.0.1:8001",
    ],
    [[says("REMOVED"), refused], "NO_CLUSTER", "10.0.0.0:8001 (said REMOVED), 10.0.0.1:8001"],
  ];
  for (const [houses, code, words] of table) {
    const street = new Street(houses);
    const failing = failureOf(Client.connect(street.ports, street.addresses));
    const [error] = await street.comesTo(failing);
    assertEquals([error.code, error.message.includes(words)], [code, true], error.message);
  }
});

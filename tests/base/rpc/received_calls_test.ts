import { assertEquals, assertStringIncludes } from "@std/assert";
import {
  CALL_TIMEOUT_MAX_MS,
  type Json,
  SERVICE_NAME_CHARACTERS,
  TRACE_CHARACTERS,
  VERSION,
} from "../../../lib/base/core/mod.ts";
import { never, serverFor } from "./server_for.ts";

Deno.test("a call's fields are accepted up to their limits", () => {
  const table: [change: Record<string, unknown>, code: string | undefined][] = [
    [{ id: 0 }, undefined],
    [{ timeoutMs: 1 }, undefined],
    [{ timeoutMs: CALL_TIMEOUT_MAX_MS }, undefined],
    [{ service: "s".repeat(SERVICE_NAME_CHARACTERS) }, "UNKNOWN_SERVICE"],
    [{ trace: "t".repeat(TRACE_CHARACTERS) }, undefined],
    [{ trace: "t".repeat(TRACE_CHARACTERS + 1) }, "BAD_REQUEST"],
    [{ trace: "" }, "BAD_REQUEST"],
  ];
  for (const [change, code] of table) {
    const { link, receive } = serverFor();
    receive({ type: "call", id: 1, service: "s", ...change }, () => "served");
    assertEquals(link.take().map((message) => message["code"]), [code], JSON.stringify(change));
  }
});

Deno.test("members-only services reject clients, and a leaving node rejects both", () => {
  for (const [role, inner] of [["member", undefined], ["client", "UNKNOWN_SERVICE"]] as const) {
    const { registry, link, receive } = serverFor(role);
    const services = { "muster.inner": { from: "member", serve: () => "inner" } } as const;
    registry.register({ name: "part", services });
    const codeOf = (service: string) => {
      receive({ type: "call", id: 1, service }, () => "served");
      return link.take()[0]?.["code"];
    };
    assertEquals([codeOf("muster.inner"), codeOf("s")], [inner, undefined], role);
    registry.withdraw();
    assertEquals([codeOf("muster.inner"), codeOf("s")], [inner, "SHUTTING_DOWN"], role);
  }
});

Deno.test("a call to an unknown system service reports the member's version", () => {
  const { link, receive } = serverFor("client");
  receive({ type: "call", id: 1, service: "muster.later" }, never);
  const [answer] = link.take();
  assertEquals(answer?.["code"], "UNKNOWN_SERVICE");
  assertStringIncludes(
    String(answer?.["message"]),
    `running version ${VERSION}, has no service "muster.later"`,
  );
});

Deno.test("in a secured cluster a member without a vote is refused what is for voters", () => {
  for (const [kind, code] of [["voter", undefined], ["worker", "FORBIDDEN"]] as const) {
    const { registry, link, receive } = serverFor();
    Object.assign(link, { standing: { standing: "member", identity: { id: "n", kind } } });
    const services = { "muster.vote": { from: "voter", serve: () => "done" } } as const;
    registry.register({ name: "part", services });
    receive({ type: "call", id: 1, service: "muster.vote" }, never);
    assertEquals(link.take()[0]?.["code"], code, kind);
  }
});

Deno.test("only a call with a number is answered with that number, and with whether it was started", () => {
  const { link, receive } = serverFor();
  receive({ type: "call", service: "s" }, never);
  receive({ type: "call", id: 1 }, never);
  const answers = link.take().map(({ id, started, code }) => [id, started, code]);
  assertEquals(answers, [[undefined, undefined, "BAD_MESSAGE"], [1, false, "BAD_MESSAGE"]]);
});

Deno.test("a cancelled call's id can be reused, and its late reply is dropped", async () => {
  const { link, connection, receive, cancel } = serverFor();
  const [first, second] = [1, 2].map(() => Promise.withResolvers<Json>());
  const call = { type: "call", id: 1, service: "s" };
  receive(call, () => first?.promise ?? null);
  receive(call, never);
  assertEquals(link.take().map(({ code }) => code), ["BAD_REQUEST"]);
  cancel(1);
  receive(call, () => second?.promise ?? null);
  first?.resolve("first");
  for (let turn = 0; turn < 5; turn++) await null;
  assertEquals([link.take(), connection.owed], [[], 1]);
  second?.resolve("second");
  for (let turn = 0; turn < 5; turn++) await null;
  assertEquals(link.take().map(({ body }) => body), ["second"]);
});

Deno.test("each call is given up at its own deadline", () => {
  const { clock, receive } = serverFor();
  const ended: number[] = [];
  for (const [id, timeoutMs] of [500, 900, 600, 500].entries()) {
    receive({ type: "call", id, service: "s", timeoutMs }, (_, { signal }) => {
      signal.addEventListener("abort", () => ended.push(timeoutMs));
      return never();
    });
  }
  const seen = [500, 600, 900].map((time) => {
    clock.advance(time);
    return ended.splice(0);
  });
  assertEquals([seen, clock.due], [[[500, 500], [600], [900]], []]);
});

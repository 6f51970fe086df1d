import { assertEquals } from "@std/assert";
import { askAddress } from "../../../lib/cluster/bootstrap/ask_address.ts";
import type { Message, Timer } from "../../../lib/base/core/mod.ts";
import type { FakeLink } from "../../support/fake_link.ts";
import { type House, Street } from "../../support/street.ts";

const MEMBER: House = { afterMs: 10 };

Deno.test("askAddress sends one request with a timeout and leaves nothing open", async () => {
  const answer: Message = { type: "gather", id: 1, expected: 3 };
  const table: [says: (link: FakeLink) => void, answer: Message | undefined, atMs: number][] = [
    [(link) => link.receive(answer), answer, 10],
    [(link) => link.receive({ ...answer, id: 2 }), undefined, 1_010],
    [(link) => link.receive({ type: "error", id: 1, code: "BAD_REQUEST" }), undefined, 10],
    [(link) => link.end({ kind: "closed", message: "it goes" }), undefined, 10],
    [() => {}, undefined, 1_010],
  ];
  for (const [says, expected, atMs] of table) {
    const street = new Street([MEMBER]);
    const [address] = street.addresses;
    const asking = askAddress(street.ports, address as never, {
      timeoutMs: 1_000,
      question: () => ({ type: "gather" }),
    });
    const [asked, at] = await street.comesTo(asking, (link) => {
      if (link.take().some(({ type, id }) => type === "gather" && id === 1)) says(link);
    });
    assertEquals(["welcome" in asked && asked.answer, at], [expected, atMs], `${says}`);
    assertEquals([street.links.get(0)?.isClosed, street.clock.due], [true, []]);
  }
});

Deno.test("askAddress without a question sends no request, and can be cancelled", async () => {
  const street = new Street([MEMBER, "silent"]);
  const [address, silent] = street.addresses;
  const [asked, at] = await street.comesTo(
    askAddress(street.ports, address as never, { timeoutMs: 1_000 }),
  );
  assertEquals(["welcome" in asked && asked.welcome.node.name, at], ["node0", 10]);
  assertEquals(street.links.get(0)?.take().map(({ type }) => type), ["hello"]);
  const dials: Timer[] = [];
  const dialling = (timer: Timer) => void dials.push(timer);
  void askAddress(street.ports, silent as never, { timeoutMs: 1_000, dialling });
  dials[0]?.cancel();
  assertEquals(street.clock.due, []);
});

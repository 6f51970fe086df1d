import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, MEMBERS_MAX, type Message } from "../../../lib/base/core/mod.ts";
import { wholeAnswer } from "../../../lib/messaging/client/client.ts";

/** An answer made whole, of pages by what stands before them, and which were asked for. */
async function whole(first: Message, pages: Record<string, Omit<Message, "type">> = {}) {
  const asked: string[] = [];
  const answer = await wholeAnswer(first, (after) => {
    asked.push(after);
    return Promise.resolve({ type: "members", ...pages[after] });
  });
  return { answer, asked };
}

Deno.test("a paginated response is merged", async () => {
  const first = { type: "watch", term: 3, members: [1, 2], next: "b" };
  const { answer, asked } = await whole(first, {
    b: { members: [3], next: "c" },
    c: { members: [4, 5] },
  });
  assertEquals([answer, asked], [{ type: "watch", term: 3, members: [1, 2, 3, 4, 5] }, ["b", "c"]]);
});

Deno.test("an answer that has no pages is left as it is", async () => {
  for (
    const first of [
      { type: "members", members: [1] },
      { type: "status", next: "of another kind" },
      { type: "members", members: [1], next: "" },
    ]
  ) assertEquals(await whole(first), { answer: first, asked: [] });
});

Deno.test("pagination that does not advance is rejected", async () => {
  for (const next of ["b", "a"]) {
    const error = await assertRejects(
      () => whole({ type: "members", members: [], next: "b" }, { b: { members: [], next } }),
      ClusterError,
    );
    assertEquals(error.code, "BAD_MESSAGE");
  }
});

Deno.test("only ids are accepted as cursors, and a list may have twice the member limit", async () => {
  const [id, none] = ["a".repeat(64), "a".repeat(65)];
  const page = { type: "members", members: [1] };
  assertEquals((await whole({ ...page, next: id }, { [id]: { members: [2] } })).asked, [id]);
  assertEquals((await whole({ ...page, next: none })).asked, []);
  const last = await whole({ ...page, next: "a" }, { a: { members: [2], next: none } });
  assertEquals(last.answer["members"], [1, 2]);
  const all = Array.from({ length: 2 * MEMBERS_MAX }, (_, at) => at);
  const first = { type: "members", members: [], next: "a" };
  assertEquals((await whole(first, { a: { members: all } })).answer["members"], all);
  const error = await assertRejects(
    () => whole({ ...first, members: [0] }, { a: { members: all } }),
    ClusterError,
  );
  assertEquals(error.code, "BAD_MESSAGE");
});

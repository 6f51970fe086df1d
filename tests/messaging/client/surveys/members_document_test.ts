import { assertEquals } from "@std/assert";
import { filterMembers, type MemberFilter } from "../../../../lib/messaging/client/surveys/mod.ts";
import type { MembersView } from "../../../../lib/base/wire/mod.ts";

const VIEW = {
  term: 3,
  members: [
    { name: "ada", state: "alive", tags: { zone: "a", disk: "ssd" } },
    { name: "bob", state: "alive", tags: { zone: "b", disk: "ssd" } },
    { name: "eve", state: "dead", tags: { zone: "a" } },
    { name: "old", state: "dead", tags: {}, superseded: true },
    { name: "out", state: "left", tags: {}, removed: true },
    { name: "done", state: "left", tags: {}, role: "observer" },
    { name: "gone", state: "left", tags: {}, role: "member" },
  ],
} as unknown as MembersView;

Deno.test("the filter selects members, and shows superseded ones only on request", () => {
  const table: [filter: Partial<MemberFilter>, names: string][] = [
    [{}, "ada,bob,eve,gone"],
    [{ isAll: false }, "ada,bob,eve,gone"],
    [{ isAll: true }, "ada,bob,eve,old,out,done,gone"],
    [{ state: "left" }, "done,gone"],
    [{ state: "dead" }, "eve"],
    [{ state: "dead", isAll: true }, "eve,old"],
    [{ tags: { disk: "ssd" } }, "ada,bob"],
    [{ tags: { disk: "ssd", zone: "a" } }, "ada"],
    [{ tags: { toString: "x" } }, ""],
  ];
  for (const [filter, names] of table) {
    const { term, members } = filterMembers(VIEW, { state: undefined, tags: {}, ...filter });
    const shown = members.map(({ name }) => name).join();
    assertEquals([term, shown], [3, names], JSON.stringify(filter));
  }
});

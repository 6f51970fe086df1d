import { assertEquals } from "@std/assert";
import { removeMember, type RemovingParts } from "../../../lib/cluster/admin/mod.ts";

/** What is done, in order, when a member of that state is removed, and what is told of it. */
async function removal(state: string, view: object, isForced = false) {
  const done: unknown[] = [];
  const parts = {
    membership: {
      machine: { members: () => [{ id: "b", state }] },
      member: (id: string) => ({ id, state }),
      step: ({ type, node }: { type: string; node: string }) => void done.push([type, node]),
    },
    consensus: {
      departures: {
        remove: (id: string, isForced: boolean) => {
          done.push(["vote", id, isForced]);
          return Promise.resolve();
        },
      },
      view: { voters: [], leader: undefined, ...view },
    },
    apps: { checkRemoval: () => Promise.resolve() },
    bootstrap: { keeper: { saveOrStop: () => {} } },
    members: { view: ({ id }: { id: string }) => `view of ${id}` },
    more: [
      {},
      { removing: (id: string) => Promise.resolve({ tokens: done.push(["tokens", id]) }) },
      { removing: () => Promise.resolve({ keys: 2 }) },
    ],
  };
  const told = await removeMember(parts as unknown as RemovingParts, "b", isForced);
  return { done, told };
}

Deno.test("a member is removed once the others can do without it, and what would let it back in goes too", async () => {
  const [vote, rest] = [["vote", "b", false], [["tokens", "b"], ["remove", "b"]]];
  const table: [state: string, view: object, done: unknown[]][] = [
    ["alive", { voters: ["a", "b"], leader: "a" }, [vote, ...rest]],
    ["suspect", { voters: ["a", "b"], leader: "a" }, [vote, ...rest]],
    // Where nobody votes, the master is needed all the same.
    ["alive", { leader: "b" }, [vote, ...rest]],
    ["alive", { voters: ["a"], leader: "a" }, rest],
    ["dead", { voters: ["a", "b"], leader: "a" }, rest],
  ];
  for (const [state, view, done] of table) {
    assertEquals((await removal(state, view)).done, done, `${state} ${JSON.stringify(view)}`);
  }
  const { done: [forced], told } = await removal("alive", { leader: "b" }, true);
  assertEquals(forced, ["vote", "b", true]);
  assertEquals(told, { removed: "view of b", was: "alive", tokens: 2, keys: 2 });
});

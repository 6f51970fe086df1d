import { assert, assertEquals } from "@std/assert";
import { evaluate, leasesOf } from "../../../../lib/cluster/state/store/evaluate.ts";
import {
  type Command,
  CommandError,
  type PutEvent,
} from "../../../../lib/cluster/state/store/mod.ts";

const STANDING: PutEvent[] = [
  { type: "put", key: "a", revision: 7, value: 1, createRevision: 3, version: 2 },
  { type: "put", key: "b", revision: 8, value: 2, createRevision: 8, version: 1, lease: 5 },
];

const put = (key: string, lease?: number) =>
  ({ type: "put", key, value: 9, ...(lease === undefined ? {} : { lease }) }) as const;

Deno.test("what a command would do is told by the rules that apply it, at the next revision", () => {
  const done = evaluate(put("a", 77), STANDING, 12);
  assert(!(done instanceof CommandError));
  assertEquals(done.result, { type: "put", createRevision: 3, version: 3 });
  const event = { ...put("a", 77), revision: 13, createRevision: 3, version: 3 };
  assertEquals(done.events, [event]);
  const compare = { key: "b", target: "modRevision", operator: "=", operand: 8 } as const;
  const transaction: Command = {
    type: "transaction",
    if: [compare],
    then: [{ type: "delete", prefix: "" }],
  };
  const gone = evaluate(transaction, STANDING, 12);
  assert(!(gone instanceof CommandError));
  assertEquals(gone.events.map(({ type, key }) => [type, key]), [["delete", "a"], ["delete", "b"]]);
});

Deno.test("what could not be done says why, and a malformed command too", () => {
  const full = { key: "a", value: 1, expect: {} } as never;
  const codes = [
    evaluate({ type: "cas", ...full as object } as Command, STANDING, 12),
    evaluate({ type: "compact", revision: 99 }, STANDING, 12),
    evaluate({ type: "nothing" } as unknown as Command, STANDING, 12),
  ].map((told) => told instanceof CommandError ? told.error.code : "done");
  assertEquals(codes, ["BAD_REQUEST", "FUTURE_REVISION", "BAD_REQUEST"]);
});

Deno.test("a command needs the leases of all that it may put, each once", () => {
  const table: [command: Command, leases: number[]][] = [
    [put("a"), []],
    [put("a", 5), [5]],
    [{ type: "lease-grant", ttlMs: 1_000 }, []],
    [{ type: "transaction", then: [put("a", 5), put("b")], else: [put("c", 6), put("d", 5)] }, [
      5,
      6,
    ]],
    [{ type: "transaction" }, []],
  ];
  for (const [command, leases] of table) assertEquals([...leasesOf(command)], leases);
});

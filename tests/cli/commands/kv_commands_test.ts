import { assertEquals } from "@std/assert";
import { entriesTable } from "../../../lib/cli/commands/kv_list_command.ts";
import type { Paint } from "../../../lib/cli/terminal/mod.ts";
import { LIST_ENTRIES, type Message } from "../../../lib/base/core/mod.ts";
import type { KeyValue } from "../../../lib/cluster/state/access/mod.ts";
import { type Answer, runWith } from "../played_member.ts";
import { heads } from "../terminal/heads.ts";

/** A member that answers each question of the state with the next of these outcomes. */
function state(...outcomes: object[]) {
  const asked: unknown[] = [];
  const answer: Answer = ({ body }: Message) => {
    asked.push(body);
    return {
      body: { ok: true, revision: 9, ...outcomes[Math.min(asked.length, outcomes.length) - 1] },
    };
  };
  return { answer, asked };
}

const entryOf = (key: string, value: unknown, more: object = {}) => ({
  ...{ key, value, createRevision: 2, modRevision: 7, version: 3 },
  ...more,
});

Deno.test("kv requests have exactly the fields that were typed", async () => {
  const entry = { result: { entry: entryOf("color", "blue") } };
  const done = {
    result: { deleted: 2, succeeded: true, entry: null, version: 1, createRevision: 9 },
  };
  const put = (value: unknown, more: object = {}) => ({
    ...{ op: "apply", command: { type: "put", key: "k", value, ...more } },
  });
  const table: [args: string[], outcome: object, question: object, out: string][] = [
    [["get", "color"], entry, { op: "get", key: "color" }, "blue"],
    [["get", "color", "--stale"], entry, { op: "get", key: "color", stale: true }, "blue"],
    [["get", "color", "--revision", "4"], entry, { op: "get", key: "color", revision: 4 }, "blue"],
    [["put", "k", "v"], done, put("v"), "revision 9, version 1"],
    [["put", "k", "2"], done, put(2), "revision 9, version 1"],
    [["put", "k", "2", "--text"], done, put("2"), "revision 9, version 1"],
    [["put", "k", "2.0"], done, put("2.0"), "revision 9, version 1"],
    [["put", "k", "v", "--lease", "5"], done, put("v", { lease: 5 }), "revision 9, version 1"],
    [["del", "k"], done, { op: "apply", command: { type: "delete", key: "k" } }, "deleted 2"],
    [
      ["del", "--prefix", "jobs/"],
      done,
      { op: "apply", command: { type: "delete", prefix: "jobs/" } },
      "deleted 2",
    ],
    [
      ["cas", "k", "a", "b"],
      done,
      { op: "apply", command: { type: "cas", key: "k", expect: { value: "a" }, value: "b" } },
      "revision 9",
    ],
    [
      ["cas", "k", "b", "--absent"],
      done,
      { op: "apply", command: { type: "cas", key: "k", expect: { absent: true }, value: "b" } },
      "revision 9",
    ],
    [
      ["cas", "k", "b", "--revision", "7"],
      done,
      { op: "apply", command: { type: "cas", key: "k", expect: { revision: 7 }, value: "b" } },
      "revision 9",
    ],
  ];
  for (const [args, outcome, question, out] of table) {
    const { answer, asked } = state(outcome);
    const run = await runWith(["kv", ...args], answer);
    assertEquals([run.code, run.out, asked], [0, out, [question]], args.join(" "));
  }
});

Deno.test("a missing key or failed comparison exits with an error that explains it", async () => {
  const gone = await runWith(["kv", "get", "k"], state({ result: { entry: null } }).answer);
  assertEquals([gone.code, gone.err], [1, 'muster: No key "k"']);
  const json = await runWith(
    ["kv", "get", "k", "--json"],
    state({ result: { entry: null } }).answer,
  );
  assertEquals([json.code, json.out], [0, "null"]);
  const table: [entry: object | null, says: string][] = [
    [null, "there is no such key"],
    [entryOf("k", { a: 1 }), 'it is {"a":1}, at revision 7'],
  ];
  for (const [entry, says] of table) {
    const { answer } = state({ result: { succeeded: false, entry } });
    const { code, err } = await runWith(["kv", "cas", "k", "a", "b"], answer);
    assertEquals([code, err], [1, `muster: "k" is not as expected: ${says}`]);
  }
  for (const args of [["del"], ["del", "k", "--prefix", "p"], ["cas", "k", "b"]]) {
    assertEquals((await runWith(["kv", ...args], state({}).answer)).code, 2, args.join(" "));
  }
});

Deno.test("a long list is read in pages, all at one revision", async () => {
  const page = (more: boolean, ...keys: string[]) => ({
    result: {
      entries: keys.map((key) => entryOf(key, "x", key === "a" ? { lease: 5 } : {})),
      more,
    },
  });
  const two = state(page(true, "a", "b"), page(false, "c"));
  const { out } = await runWith(["kv", "list"], two.answer);
  const [first, second] = two.asked as Record<string, unknown>[];
  assertEquals([first?.["after"], first?.["revision"]], [undefined, undefined]);
  assertEquals([second?.["after"], second?.["revision"]], ["b", 9]);
  assertEquals(out.split("\n").map((line) => line.split(/ {2,}/)), [
    ["KEY", "VALUE", "REVISION", "VERSION", "LEASE"],
    ...[["a", "5"], ["b", "-"], ["c", "-"]].map(([key, lease]) => [key, "x", "7", "3", lease]),
  ] as string[][]);
  const some = state(page(true, "a", "b"));
  const keys = await runWith(["kv", "list", "p/", "--keys", "--limit", "2"], some.answer);
  assertEquals([keys.out, some.asked], ["a\nb", [{ op: "list", prefix: "p/", limit: 2 }]]);
});

Deno.test("kv commands print the same data as JSON and as text", async () => {
  const entry = entryOf("a", "x", { lease: 5 });
  const view = { key: "a", value: "x", revision: 7, version: 3, createRevision: 2, lease: 5 };
  const txn = '{"then":[{"type":"get","key":"a"}]}';
  const results = [
    ...[{ type: "get", entry }, { type: "get", entry: null }, { type: "list", entries: [entry] }],
    { type: "delete", deleted: 1 },
  ];
  const table: [args: string[], result: object, says: object][] = [
    [["get", "a"], { entry }, view],
    [["put", "a", "x"], { version: 3, createRevision: 2 }, {
      ...{ key: "a", revision: 9, createRevision: 2, version: 3 },
    }],
    [["del", "a"], { deleted: 1 }, { deleted: 1, revision: 9 }],
    [["cas", "a", "x", "y"], { succeeded: true, entry: null }, {
      ...{ succeeded: true, revision: 9, entry: null },
    }],
    [["list"], { entries: [entry], more: false }, { revision: 9, entries: [view] }],
    [["list", "--keys"], { entries: [entry], more: false }, { revision: 9, keys: ["a"] }],
    [["txn", txn], { succeeded: true, results }, {
      ...{ succeeded: true, revision: 9 },
      results: [
        { type: "get", entry: view },
        { type: "get", entry: null },
        { type: "list", entries: [view] },
        { type: "delete", deleted: 1 },
      ],
    }],
  ];
  for (const [args, result, says] of table) {
    const { code, out } = await runWith(["kv", ...args, "--json"], state({ result }).answer);
    assertEquals([code, JSON.parse(out), out.includes("\n")], [0, says, false], args.join(" "));
  }
  const failed = { succeeded: false, entry };
  const cas = await runWith(
    ["kv", "cas", "a", "b", "c", "--json"],
    state({ result: failed }).answer,
  );
  assertEquals([cas.code, JSON.parse(cas.out).entry], [1, view]);
  const { out } = await runWith(
    ["kv", "txn", "-"],
    state({ result: { succeeded: true, results } }).answer,
    {
      input: txn,
    },
  );
  assertEquals(out.split("\n").length > 9, true);
  const refused: [transaction: string, says: string][] = [
    ["[]", "A transaction must be a JSON object"],
    ['{"than":[]}', 'Unknown field "than" in transaction (known: type, if, then, else)'],
  ];
  for (const [transaction, says] of refused) {
    const { code, err } = await runWith(["kv", "txn", transaction], state({}).answer);
    assertEquals([code, err], [2, `muster: ${says}`]);
  }
});

Deno.test("columns for keys and values get the most room, and a long value is cut", () => {
  const entries = [entryOf("a-key-of-the-whole-shop", "x".repeat(100))] as unknown as KeyValue[];
  const table = (paint: Paint) => entriesTable(entries, paint);
  assertEquals(heads(table), [
    "KEY VALUE REVISION VERSION LEASE",
    "KEY VALUE REVISION VERSION",
    "KEY VALUE REVISION",
    "KEY VALUE",
  ]);
  const [, row = ""] = table((_, text) => text).split("\n");
  assertEquals(row.split(/ {2,}/), [
    ...["a-key-of-the-whole-shop", `${"x".repeat(59)}…`, "7", "3", "-"],
  ]);
});

Deno.test("a list ends with as many keys as are wanted, and asks for no more than a page", async () => {
  const pageOf = (count: number, from: number) =>
    Array.from({ length: count }, (_, at) => entryOf(`k${String(from + at).padStart(4, "0")}`, 1));
  const limits = async (limit: string) => {
    const asked: number[] = [];
    let sent = 0;
    const { out } = await runWith(
      ["kv", "list", "--keys", "--limit", limit],
      ({ body }: Message) => {
        const { limit: count } = body as { limit: number };
        asked.push(count);
        const entries = pageOf(count, sent);
        sent += count;
        return { body: { ok: true, revision: 9, result: { entries, more: true } } };
      },
    );
    return [asked, out.split("\n").length];
  };
  assertEquals(await limits("3"), [[3], 3]);
  assertEquals(await limits(String(LIST_ENTRIES)), [[LIST_ENTRIES], LIST_ENTRIES]);
  assertEquals(await limits(String(LIST_ENTRIES + 1)), [[LIST_ENTRIES, 1], LIST_ENTRIES + 1]);
});

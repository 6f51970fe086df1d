import { assertEquals } from "@std/assert";
import type { Need, Rights } from "../../../lib/base/core/mod.ts";
import { stateService } from "../../../lib/cluster/state/mod.ts";
import { askShown } from "../../../lib/cluster/state/access_needs.ts";
import { needOfReading } from "../../../lib/cluster/state/store/mod.ts";
import type {
  ListRequest,
  StateEngine,
  StateRequest,
} from "../../../lib/cluster/state/access/mod.ts";

const read = (name: string, isPrefix = false): Need => ({ action: "read", name, isPrefix });
const write = (name: string): Need => ({ action: "write", name });

Deno.test("the right to a lock shows its keys, and the see right shows other system keys", () => {
  assertEquals(needOfReading("a"), read("a"));
  assertEquals(needOfReading("a/", true), read("a/", true));
  assertEquals(needOfReading("$lock/job/7"), {
    ...read("$lock/job/7"),
    or: { action: "lock", name: "job" },
  });
  assertEquals(needOfReading("$lock/", true), read("$lock/", true));
  assertEquals(needOfReading("$leader"), { ...read("$leader"), or: { action: "see" } });
});

Deno.test("a request needs the right to each key that it reads or writes", () => {
  const transaction = {
    type: "transaction",
    if: [{ key: "a", revision: 1 }],
    then: [{ type: "put", key: "b", value: 1 }, { type: "delete", prefix: "c/" }],
    else: [{ type: "get", key: "d" }, { type: "list", prefix: "e/" }],
  };
  const table: [request: unknown, needs: Need[]][] = [
    [{ op: "get", key: "a" }, [read("a")]],
    [{ op: "list", prefix: "a/" }, [read("a/", true)]],
    [{ op: "watch", key: "a" }, [read("a")]],
    [{ op: "watch", prefix: "a/" }, [read("a/", true)]],
    [{ op: "apply", command: { type: "put", key: "a", value: 1 } }, [write("a")]],
    [
      { op: "apply", command: { type: "cas", key: "a", value: 1 } },
      [write("a"), { action: "read", name: "a" }],
    ],
    [{ op: "apply", command: { type: "delete", key: "a" } }, [write("a")]],
    [
      { op: "apply", command: { type: "delete", prefix: "a/" } },
      [{ ...write("a/"), isPrefix: true }],
    ],
    [
      { op: "apply", command: transaction },
      [read("a"), write("b"), { ...write("c/"), isPrefix: true }, read("d"), read("e/", true)],
    ],
    [
      { op: "apply", command: { type: "lock-acquire", name: "job", lease: 1 } },
      [{ action: "lock", name: "job" }],
    ],
    [
      { op: "apply", command: { type: "lease-grant", ttlMs: 1_000 } },
      [{ action: "write", or: { action: "lock" } }],
    ],
    [{ op: "apply", command: { type: "tally-add" } }, [write("$tally-add")]],
    [
      {
        op: "apply-all",
        commands: [{ type: "put", key: "a", session: 1 }, { type: "delete", key: "b", session: 1 }],
      },
      [write("a"), write("b")],
    ],
  ];
  for (const [request, needs] of table) {
    assertEquals(
      stateService("kv", "anyone").offer(() => null as never)["kv"]?.needs?.(request as never),
      needs,
      JSON.stringify(request),
    );
  }
});

const KEYS = ["$leader", "$lock/a/1", "$lock/b/1", "a", "b", "c"];
/** Keys of a page. */
const PAGE = 2;

/** A program that may read all keys of its own, and hold the lock "a". */
const PROGRAM = {
  allows: ({ action, name = "", or }: Need) =>
    (action === "read" && !name.startsWith("$")) || (or?.action === "lock" && or.name === "a"),
} as Rights;

/** A state with those keys; its other answers are what the test says. */
function engineOf(answer?: unknown) {
  const pages: ListRequest[] = [];
  const engine = {
    list: (request: ListRequest) => {
      pages.push(request);
      const { prefix, after = "" } = request;
      const found = KEYS.filter((key) => key.startsWith(prefix) && key > after);
      const entries = found.slice(0, PAGE).map((key) => ({ key }));
      const result = { type: "list", entries, more: found.length > PAGE };
      return Promise.resolve(answer ?? { ok: true, revision: 9, result });
    },
    watch: () => Promise.resolve(answer),
    apply: () => Promise.resolve(answer),
    get: () => Promise.resolve(answer),
  } as unknown as StateEngine;
  return { engine, pages };
}

const keyed = (...keys: string[]) => keys.map((key) => ({ key }));

Deno.test("a program lists what it may read, and a page is empty only where there is no more", async () => {
  const table: [prefix: string, rights: Rights | undefined, keys: string[], pages: number][] = [
    // What the program keeps for itself is on the pages before.
    ["", PROGRAM, ["a"], 2],
    ["$lock/", PROGRAM, ["$lock/a/1"], 1],
    ["$leader", PROGRAM, [], 1],
    // Another member has judged the request: whoever named such keys may see them.
    ["", undefined, ["a"], 2],
    ["$", undefined, ["$leader", "$lock/a/1"], 1],
  ];
  for (const [prefix, rights, keys, count] of table) {
    const { engine, pages } = engineOf();
    const answer = await askShown(engine, { op: "list", prefix }, {}, rights);
    const { result } = answer as { result: { entries: { key: string }[] } };
    assertEquals([result.entries, pages.length], [keyed(...keys), count], `"${prefix}"`);
  }
});

Deno.test("watches and transactions filter keys as lists do", async () => {
  const all = keyed("$leader", "$lock/a/1", "a");
  const watched = { ok: true, revision: 9, events: all, nextRevision: 10 };
  const events = async (request: object) => {
    const asked = { op: "watch", ...request } as StateRequest;
    return (await askShown(engineOf(watched).engine, asked, {}, PROGRAM) as typeof watched).events;
  };
  assertEquals(await events({ prefix: "" }), keyed("a"));
  assertEquals(await events({ prefix: "$" }), keyed("$lock/a/1", "a"));
  assertEquals(await events({ key: "$lock/a/1" }), keyed("$lock/a/1", "a"));

  const list = { type: "list", entries: all, more: false };
  const got = { type: "get", entry: { key: "$lock/a/1" } };
  const get = { type: "get", key: "$lock/a/1" };
  const command = {
    type: "transaction",
    then: [{ type: "list", prefix: "" }, get],
    else: [get, { type: "list", prefix: "$lock/" }],
  };
  const table: [succeeded: boolean, results: unknown[], shown: unknown[]][] = [
    [true, [list, got], [{ ...list, entries: keyed("a") }, got]],
    [false, [got, list], [got, { ...list, entries: keyed("$lock/a/1", "a") }]],
  ];
  for (const [succeeded, results, shown] of table) {
    const done = { ok: true, revision: 9, result: { type: "transaction", succeeded, results } };
    const asked = { op: "apply", command } as unknown as StateRequest;
    const answer = await askShown(engineOf(done).engine, asked, {}, PROGRAM);
    assertEquals(answer, { ...done, result: { ...done.result, results: shown } });
  }
});

Deno.test("replies without other keys, and errors, pass through unfiltered", async () => {
  const error = { code: "COMPACTED", message: "gone", retryable: false };
  const refused = { ok: false, revision: 9, error };
  const requests = [
    { op: "list", prefix: "" },
    { op: "watch", prefix: "" },
    { op: "get", key: "a" },
    { op: "apply", command: { type: "transaction" } },
  ] as StateRequest[];
  for (const request of requests) {
    assertEquals(await askShown(engineOf(refused).engine, request, {}, PROGRAM), refused);
  }
  const put = { ok: true, revision: 9, result: { type: "put", version: 1 } };
  const asked = { op: "apply", command: { type: "put", key: "a", value: 1 } } as StateRequest;
  assertEquals(await askShown(engineOf(put).engine, asked, {}, PROGRAM), put);
});

import { assert, assertEquals } from "@std/assert";
import { LEASE_MAX_MS, LEASE_MIN_MS, REGAINED_REVISIONS } from "../../../../lib/base/core/mod.ts";
import {
  LEASE_KEYS,
  LEASES,
  LOCK_NAME_BYTES,
  SESSIONS,
  TRANSACTION_BYTES,
  VALUE_BYTES,
  WATCHES,
} from "../../../../lib/cluster/state/store/limits.ts";
import { State, Watches, type WatchStart } from "../../../../lib/cluster/state/store/mod.ts";

const LEASE = 7;
const SESSION = 8;

/** A state with a lease, a session and a key. */
function begun(): State {
  const state = new State();
  const commands = [
    { type: "lease-grant", ttlMs: LEASE_MIN_MS, drawnId: LEASE },
    { type: "session-open", ttlMs: LEASE_MIN_MS, drawnId: SESSION },
    { type: "put", key: "a", value: 1 },
  ];
  for (const command of commands) assertEquals(codeOf(state, command), "ok");
  return state;
}

/** What the next command leads to: the code of its error, or `ok`. */
function codeOf(state: State, command: unknown): string {
  const { outcome } = state.apply(state.appliedIndex + 1, command);
  return outcome.ok ? "ok" : outcome.error.code;
}

const PUT = { type: "put", key: "a", value: 1 };
const CAS = { ...PUT, type: "cas" };
const COMPARE = { key: "a", target: "version", operator: "=", operand: 1 };
const txn = (part: object) => ({ type: "transaction", ...part });
const NO_ID = [0, -1, 0.5, "7", null, undefined];
const NO_KEY = ["", 5, null, undefined, "\ud800"];

/** Each field that a command may have: what is refused there, and what is taken. */
const FIELDS: [what: string, of: (value: unknown) => object, no: unknown[], yes: unknown[]][] = [
  ["lease to revoke", (lease) => ({ type: "lease-revoke", lease }), NO_ID, [LEASE]],
  ["session to close", (session) => ({ type: "session-close", session }), NO_ID, [SESSION, 99]],
  ["compaction", (revision) => ({ type: "compact", revision }), NO_ID, [1, 2]],
  ["advance", (revisions) => ({ type: "advance", revisions }), [...NO_ID, REGAINED_REVISIONS + 1], [
    1,
    REGAINED_REVISIONS,
  ]],
  ...["lease-grant", "session-open"].map((type) =>
    [
      `TTL of a ${type}`,
      (ttlMs: unknown) => ({ type, ttlMs }),
      [...NO_ID, LEASE_MIN_MS - 1, LEASE_MAX_MS + 1],
      [LEASE_MIN_MS, LEASE_MAX_MS],
    ] as (typeof FIELDS)[number]
  ),
  ["drawn id", (drawnId) => ({ type: "lease-grant", ttlMs: 5_000, drawnId }), [
    0,
    -1,
    0.5,
    "7",
    null,
  ], [
    1,
    Number.MAX_SAFE_INTEGER,
    undefined,
  ]],
  ["lock's name", (name) => ({ type: "lock-acquire", name, lease: LEASE }), [
    "",
    5,
    undefined,
    "\ud800",
  ], ["a", "é".repeat(LOCK_NAME_BYTES / 2)]],
  ["lock's lease", (lease) => ({ type: "lock-acquire", name: "a", lease }), NO_ID, [LEASE]],
  ["wait for a lock", (wait) => ({ type: "lock-acquire", name: "a", lease: LEASE, wait }), [
    1,
    "true",
    null,
  ], [true, false, undefined]],
  ["expectation", (expect) => ({ ...CAS, expect }), [
    undefined,
    null,
    5,
    {},
    { absent: false },
    { absent: 1 },
    { revision: -1 },
    { revision: "1" },
    { revision: 1, absent: true },
    { value: 1, revision: 1 },
    { value: JSON.parse("[".repeat(40) + "]".repeat(40)) },
  ], [{ absent: true }, { revision: 0 }, { value: null }]],
  ["compare's key", (key) => txn({ if: [{ ...COMPARE, key }] }), NO_KEY, ["a"]],
  ...["get", "put", "delete"].map((type) =>
    [
      `key of a ${type}`,
      (key: unknown) => txn({ then: [{ ...PUT, type, key }] }),
      NO_KEY,
      ["a"],
    ] as (typeof FIELDS)[number]
  ),
  ["compare's target", (target) => txn({ if: [{ ...COMPARE, target }] }), [undefined, "age", 5], [
    "version",
    "createRevision",
    "modRevision",
    "lease",
    "value",
  ]],
  ["compare's operator", (operator) => txn({ if: [{ ...COMPARE, operator }] }), [
    undefined,
    "==",
    "<=",
  ], ["=", "!=", "<", ">"]],
  ["compare's number", (operand) => txn({ if: [{ ...COMPARE, operand }] }), [
    undefined,
    -1,
    0.5,
    "1",
  ], [0, 1]],
  ["compare's value", (operand) => txn({ if: [{ ...COMPARE, target: "value", operand }] }), [
    undefined,
  ], [-1, 0.5, "1", null]],
  ["list's limit", (limit) => txn({ then: [{ type: "list", prefix: "", limit }] }), [
    0,
    0.5,
    "1",
  ], [1, undefined]],
  ["operation", (type) => txn({ then: [{ ...PUT, type }] }), [undefined, "cas", "compact"], [
    "put",
    "get",
    "delete",
  ]],
  ["sequence", (sequence) => ({ ...PUT, session: SESSION, sequence }), NO_ID, [1, 5]],
  ["session", (session) => ({ ...PUT, session, sequence: 1 }), NO_ID, [SESSION]],
  [
    "acknowledgement",
    (acknowledged) => ({ ...PUT, session: SESSION, sequence: 5, acknowledged }),
    [0, 6, "5"],
    [1, 5, undefined],
  ],
  [
    "number of what may be repeated",
    (sequence) => ({
      type: "keep-alive",
      session: SESSION,
      sequence,
    }),
    [1],
    [undefined],
  ],
];

for (const [what, commandOf, refused, taken] of FIELDS) {
  Deno.test(`the ${what} is taken within its bounds, and refused past them`, () => {
    for (const value of refused) {
      assertEquals(codeOf(begun(), commandOf(value)), "BAD_REQUEST", JSON.stringify(value));
    }
    for (const value of taken) {
      assertEquals(codeOf(begun(), commandOf(value)), "ok", JSON.stringify(value));
    }
  });
}

Deno.test("one byte over a limit is TOO_LARGE in every position", () => {
  const value = (bytes: number) => "x".repeat(bytes - 2);
  const put = (key: string, bytes: number) => ({ type: "put", key, value: value(bytes) });
  const table: [what: string, commandOf: (bytes: number) => object, most: number][] = [
    ["name", (bytes) => ({ type: "lock-acquire", name: "x".repeat(bytes), lease: LEASE }), 512],
    ["value", (bytes) => put("a", bytes), VALUE_BYTES],
    ["expected", (bytes) => ({ ...CAS, expect: { value: value(bytes) } }), VALUE_BYTES],
    [
      "compared",
      (bytes) => txn({ if: [{ ...COMPARE, target: "value", operand: value(bytes) }] }),
      VALUE_BYTES,
    ],
    [
      "written",
      (bytes) => txn({ then: [put("a", bytes - VALUE_BYTES), put("b", VALUE_BYTES)] }),
      TRANSACTION_BYTES,
    ],
  ];
  for (const [what, commandOf, most] of table) {
    const codes = [most, most + 1].map((bytes) => codeOf(begun(), commandOf(bytes)));
    assertEquals(codes, ["ok", "TOO_LARGE"], what);
  }
});

Deno.test("leases and sessions are limited, and ending one makes room", () => {
  const table: [make: object, most: number, end: (id: number) => object][] = [
    [{ type: "lease-grant", ttlMs: 5_000 }, LEASES, (lease) => ({ type: "lease-revoke", lease })],
    [{ type: "session-open", ttlMs: 5_000 }, SESSIONS, (session) => ({
      type: "session-close",
      session,
    })],
  ];
  for (const [make, most, end] of table) {
    const state = new State();
    for (let made = 0; made < most; made++) assertEquals(codeOf(state, make), "ok");
    assertEquals(codeOf(state, make), "TOO_MANY");
    assertEquals(codeOf(state, end(1)), "ok");
    assertEquals([codeOf(state, make), codeOf(state, make)], ["ok", "TOO_MANY"]);
  }
});

Deno.test("a lease at its key limit accepts overwrites, but no new keys", () => {
  const state = begun();
  const put = (key: string) => codeOf(state, { type: "put", key, value: 1, lease: LEASE });
  for (let at = 0; at < LEASE_KEYS; at++) assertEquals(put(`k${at}`), "ok");
  assertEquals([put("another"), put("k0")], ["TOO_MANY", "ok"]);
});

Deno.test("an ended lease is gone: it has no keys, takes none, and is not ended again", () => {
  const state = begun();
  assertEquals(codeOf(state, { ...PUT, lease: LEASE }), "ok");
  assertEquals(state.lease(LEASE)?.keys, ["a"]);
  assertEquals(codeOf(state, { type: "lease-revoke", lease: LEASE }), "ok");
  assertEquals([state.lease(LEASE), state.status().leases, state.status().keys], [undefined, 0, 0]);
  assertEquals(codeOf(state, { ...PUT, lease: LEASE }), "LEASE_NOT_FOUND");
  assertEquals(codeOf(state, { type: "lease-revoke", lease: LEASE }), "LEASE_NOT_FOUND");
});

Deno.test("reads validate their revision, limit and key", () => {
  const state = begun();
  for (const revision of [0, 0.5]) {
    const reads = [state.get("a", { revision }), state.list("a", { revision })];
    assertEquals(reads.map((read) => read.ok || read.error.code), ["BAD_REQUEST", "BAD_REQUEST"]);
  }
  const lists = [{ limit: 0 }, { limit: 1 }, { after: "\ud800" }, { after: "" }, { revision: 2 }];
  const codes = lists.map((options) => {
    const read = state.list("a", options);
    return read.ok ? "ok" : read.error.code;
  });
  assertEquals(codes, ["BAD_REQUEST", "ok", "BAD_REQUEST", "ok", "ok"]);
});

Deno.test("a watch validates its selector and revision", () => {
  const watches = new Watches(begun());
  const table: [start: unknown, code: string][] = [
    [{}, "BAD_REQUEST"],
    [{ key: "a", prefix: "a" }, "BAD_REQUEST"],
    [{ key: "" }, "BAD_REQUEST"],
    [{ prefix: "" }, "ok"],
    [{ key: "a", fromRevision: 0 }, "BAD_REQUEST"],
    [{ key: "a", fromRevision: 1 }, "ok"],
    [{ key: "a", skip: -1 }, "BAD_REQUEST"],
    [{ key: "a", skip: "1" }, "BAD_REQUEST"],
    [{ key: "a", fromRevision: 2, skip: 1 }, "ok"],
  ];
  for (const [at, [start, code]] of table.entries()) {
    const added = watches.add(`w${at}`, start as WatchStart);
    assertEquals(added.ok ? "ok" : added.error.code, code, JSON.stringify(start));
  }
  const again = watches.add("w3", { key: "a" });
  assertEquals(!again.ok && again.error.code, "BAD_REQUEST");
});

Deno.test("watches are limited, and ending one makes room", () => {
  const watches = new Watches(begun());
  for (let at = 0; at < WATCHES; at++) assert(watches.add(`${at}`, { key: "a" }).ok);
  const refused = watches.add("another", { key: "a" });
  assertEquals(!refused.ok && refused.error.code, "TOO_MANY");
  watches.remove("0");
  assertEquals(watches.add("another", { key: "a" }).ok, true);
});

import { assertEquals } from "@std/assert";
import fc from "fast-check";
import {
  Consensus,
  CONSENSUS_MESSAGE_TYPES,
  parseConsensusMessage,
  parseSnapshotMeta,
} from "../../../../lib/cluster/consensus/raft/mod.ts";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { APPEND_ENTRIES, CONFIG_NODES } from "../../../../lib/cluster/consensus/raft/limits.ts";

const APPEND = {
  type: "append",
  term: 3,
  previousIndex: 4,
  previousTerm: 2,
  entries: [{ index: 5, term: 3, type: "command", data: "x" }],
  commit: 4,
  round: 1,
  sentAt: 10.5,
};

/** Names of tables that an answer may hold. */
const TABLES = 64;
const APPENDED = {
  ...{ type: "appended", term: 3, ok: true, index: 1 },
  ...{ hintIndex: 0, hintTerm: 0, round: 1, sentAt: 10.5 },
};

const notWhole = (field: string) =>
  `"${field}" must be an integer from 0 to ${Number.MAX_SAFE_INTEGER}`;
const notName = (field: string) => `"${field}" must be a string of 1 to 64 characters`;

function reasonOf(given: unknown): string | undefined {
  const parsed = parseConsensusMessage(given);
  return parsed.ok ? undefined : parsed.reason;
}

Deno.test("a message is taken or refused with its reason", () => {
  const entry = APPEND.entries[0]!;
  const config = { voters: ["a", "b"], learners: ["c"] };
  const tooMany = `"entries" must be an array of at most ${APPEND_ENTRIES} items`;
  const astray = "entry 5 does not follow its predecessor";
  const table: [unknown, string | undefined][] = [
    [APPEND, undefined],
    [{ ...APPEND, more: "fields are ignored" }, undefined],
    [{ ...APPEND, entries: [] }, undefined],
    [{ ...APPEND, entries: [{ ...entry, type: "config", data: config }] }, undefined],
    [null, 'Expected an object in "message"'],
    [{ ...APPEND, term: -1 }, notWhole("term")],
    [{ ...APPEND, term: 1e300 }, notWhole("term")],
    [{ type: "probe", term: 1 }, `"type" must be one of ${CONSENSUS_MESSAGE_TYPES.join(", ")}`],
    [{ ...APPEND, entries: "x" }, tooMany],
    [{ ...APPEND, entries: Array(APPEND_ENTRIES + 1) }, tooMany],
    [{ ...APPEND, previousTerm: 4 }, astray],
    [{ ...APPEND, previousTerm: 4, entries: [] }, "entry 4 is past the leader's term"],
    [{ ...APPEND, commit: 1.5 }, notWhole("commit")],
    [
      { ...APPEND, entries: [entry, { ...entry, index: 6, term: 2 }] },
      "entry 6 does not follow its predecessor",
    ],
    [
      {
        ...APPEND,
        entries: Array.from({ length: APPEND_ENTRIES }, (_, at) => ({ ...entry, index: 5 + at })),
      },
      undefined,
    ],
    [{ ...APPENDED, tables: Array(TABLES).fill("t") }, undefined],
    [
      { ...APPENDED, tables: Array(TABLES + 1).fill("t") },
      `"tables" must be an array of at most ${TABLES} items`,
    ],
    [{ ...APPENDED, tables: ["t", ""] }, notName("tables")],
    [{ ...APPEND, sentAt: "now" }, '"sentAt" must be a number'],
    [{ ...APPEND, electionTimeoutMs: 1_200 }, undefined],
    [{ ...APPEND, electionTimeoutMs: -1 }, notWhole("electionTimeoutMs")],
    [{ ...APPEND, electionTimeoutMs: "1" }, notWhole("electionTimeoutMs")],
    [
      { ...APPEND, entries: [{ ...entry, index: 6 }] },
      astray,
    ],
    [{ ...APPEND, entries: [{ ...entry, term: 4 }] }, "entry 5 is past the leader's term"],
    [{ ...APPEND, entries: [{ ...entry, term: 1 }] }, astray],
    [
      { ...APPEND, entries: [{ ...entry, type: "other" }] },
      '"type" must be one of noop, command, config',
    ],
    [
      {
        ...APPEND,
        entries: [{ ...entry, type: "config", data: { voters: ["a", "a"], learners: [] } }],
      },
      "config names a node twice",
    ],
    [{ type: "vote", term: 1, pre: 0, granted: true }, '"pre" must be true or false'],
    [{ ...APPEND, life: "a", held: 3 }, undefined],
    [{ ...APPEND, life: "" }, notName("life")],
    [{ ...APPEND, held: -1 }, notWhole("held")],
    [{ ...APPEND, slowest: "1" }, notWhole("slowest")],
    [{ ...APPEND, entries: [5] }, 'Expected an object in "entries"'],
    [{ ...APPEND, entries: [{ ...entry, data: undefined }] }, '"data" is missing in "entries"'],
    [{ ...APPEND, entries: [{ ...entry, table: "t" }] }, undefined],
    [
      { ...APPEND, entries: [{ ...entry, table: "t", type: "noop" }] },
      "only a command has a table",
    ],
  ];
  for (const [given, reason] of table) assertEquals(reasonOf(given), reason, JSON.stringify(given));
});

Deno.test("each list of a configuration holds ids alone, and no more than fit", () => {
  const ids = (count: number) => Array.from({ length: count }, (_, at) => `n${at}`);
  const table: [config: unknown, reason: string | undefined][] = [
    [{ voters: ids(CONFIG_NODES), learners: [] }, undefined],
    [{ voters: ids(3), learners: ids(CONFIG_NODES).slice(3) }, undefined],
    [
      { voters: ids(3), learners: ids(CONFIG_NODES + 1).slice(3) },
      `config has over ${CONFIG_NODES} nodes`,
    ],
    [
      { voters: ["a"], learners: "b" },
      `"learners" must be an array of at most ${CONFIG_NODES} items`,
    ],
    [{ voters: ["a"] }, '"learners" is missing in "config"'],
    [["a"], 'Expected an object in "config"'],
    ...["", 7, null, ["b"], {}, "x".repeat(65)].flatMap((
      stranger,
    ): [config: unknown, reason: string][] => [
      [{ voters: ["a", stranger], learners: ["c"] }, notName("voters")],
      [{ voters: ["a"], learners: ["c", stranger] }, notName("learners")],
    ]),
    [{ voters: ["a"], learners: ["a"] }, "config names a node twice"],
    [{ voters: ["a"], learners: ["b", "b"] }, "config names a node twice"],
    [{ voters: ["a"], learners: ["b"], memory: ["a", "b"], vacant: true }, undefined],
    [
      { voters: ["a"], learners: [], vacant: false },
      '"vacant" must be true',
    ],
    [
      { voters: ["a"], learners: [], memory: ["a", "a"] },
      "config names a node twice",
    ],
    [
      { voters: ["a"], learners: [], memory: ["a", "b"] },
      "config lists an unknown node in memory",
    ],
  ];
  for (const [data, reason] of table) {
    const entries = [{ ...APPEND.entries[0]!, type: "config", data }];
    assertEquals(reasonOf({ ...APPEND, entries }), reason, JSON.stringify(data));
  }
});

Deno.test("a snapshot without a sound configuration is refused", () => {
  assertEquals(
    parseSnapshotMeta({ index: 1, term: 1, config: { voters: [], learners: [] } }).ok,
    true,
  );
  const table: [given: unknown, reason: string][] = [
    [null, 'Expected an object in "snapshot"'],
    [{}, '"index" is missing in "snapshot"'],
    [{ index: 1, term: 1 }, '"config" is missing in "snapshot"'],
    [{ index: 1, term: 1, config: { voters: [7] } }, notName("voters")],
  ];
  for (const [given, reason] of table) {
    assertEquals(parseSnapshotMeta(given), { ok: false, reason });
  }
});

Deno.test("nothing that arrives makes the machine throw, and its term stays sound", () => {
  const type = fc.constantFrom(...CONSENSUS_MESSAGE_TYPES);
  const whole = fc.oneof(fc.nat(6), fc.maxSafeInteger(), fc.anything());
  const flag = fc.oneof(fc.boolean(), fc.anything());
  const entry = fc.record({
    index: fc.nat(6),
    term: fc.nat(4),
    type: fc.constantFrom("noop", "command", "config", "x"),
    data: fc.constantFrom(null, "x", { voters: ["n1", "n2"], learners: [] }),
  });
  const message = fc.record({
    type,
    term: fc.oneof(fc.nat(4), fc.anything()),
    pre: flag,
    transfer: flag,
    granted: flag,
    ok: flag,
    lastIndex: whole,
    lastTerm: whole,
    previousIndex: fc.nat(4),
    previousTerm: fc.nat(3),
    entries: fc.oneof(fc.array(entry, { maxLength: 3 }), fc.anything()),
    commit: whole,
    round: whole,
    sentAt: whole,
    index: whole,
    hintIndex: whole,
    hintTerm: whole,
    read: whole,
  }, { requiredKeys: ["type", "term"] });
  const from = fc.constantFrom("n2", "n3", "stranger");
  fc.assert(
    fc.property(fc.array(fc.tuple(from, message), { maxLength: 40 }), (messages) => {
      const machine = new Consensus({
        id: "n1",
        random: new SeededRandom(1),
        timing: { electionTimeoutMs: 100, heartbeatMs: 20 },
        bootstrap: { voters: ["n1", "n2", "n3"] },
      });
      let now = 0;
      let term = 0;
      for (const [sender, given] of messages) {
        now += 30;
        machine.handle(now, { type: "tick" });
        machine.handle(now, { type: "message", from: sender, message: given as { type: string } });
        machine.handle(now, { type: "propose", proposals: [{ request: now, data: "x" }] });
        const status = machine.status();
        assertEquals(status.term >= term && status.commitIndex <= status.lastIndex, true);
        term = status.term;
      }
    }),
    { numRuns: 300 },
  );
});

import { assertEquals } from "@std/assert";
import { NodeLog } from "../../lib/cli/startup/node_log.ts";
import type { MemberView, NodeEvent } from "../../lib/base/wire/mod.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { Paper } from "./paper.ts";

/** The page, with its tables. */
const PAGE = Deno.readTextFileSync(new URL("../../docs/reference/log-events.md", import.meta.url));

const MEMBER: MemberView = {
  id: "0193",
  name: "grace",
  address: "grace:8001",
  state: "dead",
  role: "voter",
  tags: {},
  services: [],
  since: "2026-01-31T12:00:00.000Z",
};
const CHANGED = {
  event: "member" as const,
  member: MEMBER,
  cause: "silent",
  by: [] as string[],
};
const PROGRAM = { event: "program", program: "greet", message: "it ended" } as const;

/**
 * Events of each type, the first with all fields that it may have, and the others for its further
 * levels. The compiler misses a type or a field that is new.
 */
const SAMPLES: {
  readonly [Name in NodeEvent["event"]]: readonly [
    Required<Extract<NodeEvent, { event: Name }>>,
    ...Extract<NodeEvent, { event: Name }>[],
  ];
} = {
  "join-attempt": [
    { event: "join-attempt", address: "a:1", ok: true, message: "joined" },
    { event: "join-attempt", address: "a:1", ok: false, message: "silent" },
  ],
  "gathering": [{ event: "gathering", expected: 3, present: ["a:1"], message: "2 are missing" }],
  "ready": [
    { event: "ready", id: "0193", name: "ada", address: "a:1", cluster: "0194", founded: true },
  ],
  "member": [
    { ...CHANGED, change: "joined", previous: "dead" },
    { ...CHANGED, change: "suspect" },
    { ...CHANGED, change: "dead" },
  ],
  "master": [
    { event: "master", master: "0193", name: "ada", term: 3, reason: "elected" },
    { event: "master", master: null, name: null, term: 3, reason: "it is dead" },
  ],
  "voters": [
    { event: "voters", voters: ["0193"], names: ["ada"], notes: [] },
    { event: "voters", voters: ["0193"], names: ["ada"], notes: ["Only ada votes"] },
  ],
  "guest": [{ event: "guest", member: MEMBER }],
  "warning": [{ event: "warning", code: "BAD_MESSAGE", message: "odd bytes" }],
  "program": [
    { ...PROGRAM, worker: 1, change: "ready" },
    { ...PROGRAM, change: "crashed" },
    { ...PROGRAM, change: "crash-looping" },
  ],
  "line": [
    { event: "line", program: "greet", worker: 1, level: "debug", text: "hi", trace: "0af7" },
    ...["info", "warning", "error"].map((level) =>
      ({ event: "line", program: "greet", worker: 1, level, text: "hi" }) as const
    ),
    { event: "line", program: "greet", worker: 1, text: "a bare line" },
  ],
  "action": [{ event: "action", principal: null, request: "POST /", status: 200 }],
  "page": [{ event: "page", url: "http://127.0.0.1:8080/" }],
  "leaving": [{ event: "leaving", reason: "SIGTERM", calls: 2, withinMs: 9_000 }],
  "stopped": [{ event: "stopped", reason: "SIGTERM" }],
};

/** The rows of the page's table of events: levels and fields, by the event. */
function rows(): Map<string, { levels: string[]; fields: string[] }> {
  const [, table = ""] = PAGE.split(/^\| `event` +\| `level`/m);
  const [first = ""] = table.split("\n\n");
  const found = first.split("\n").filter((line) => line.startsWith("| `")).map((line) => {
    const [[event = ""] = [], levels = [], fields = []] = line.split("|").slice(1, 4)
      .map((cell) => [...cell.matchAll(/`([\w-]+)`/g)].map(([, name = ""]) => name));
    return [event, { levels, fields }] as const;
  });
  return new Map(found);
}

/** What a log as JSON said since it was looked at last. */
function told(paper: Paper): { levels: string[]; fields: string[] } {
  const lines = paper.lines.splice(0).map((line) => JSON.parse(line));
  const [{ time: _time, level: _level, event: _event, node, cluster, ...fields }] = lines;
  assertEquals([node, cluster], ["ada", "0194"]);
  assertEquals(Object.keys(lines[0]).slice(0, 5), ["time", "level", "event", "node", "cluster"]);
  return { levels: [...new Set(lines.map(({ level }) => level))], fields: Object.keys(fields) };
}

Deno.test("the page of the log has a row for every event, with its levels and fields", () => {
  const documented = rows();
  const paper = new Paper();
  const log = new NodeLog(paper, "json", new ManualClock());
  const { id, name, address } = SAMPLES.ready[0];
  const view = { cluster: "0194", master: id, term: 1, members: [] };
  const node = { id, name, address, listening: address, membersView: () => view };
  log.ready(node);
  assertEquals(documented.get("ready"), told(paper));
  for (const [event, samples] of Object.entries(SAMPLES)) {
    if (event === "ready") continue;
    for (const each of samples) log.event(each);
    const { levels, fields } = told(paper);
    const row = documented.get(event);
    assertEquals([event, row?.levels, row?.fields.toSorted()], [event, levels, fields.toSorted()]);
  }
  // The last of them was that it has stopped: it begins anew.
  log.ready(node);
  paper.lines.splice(0);
  paper.lost = { lines: 3, why: "No space left" };
  log.event(SAMPLES.guest[0]);
  paper.lines.pop();
  assertEquals(documented.get("log-lost"), told(paper));
  log.note("its tokens are in that folder");
  assertEquals(documented.get("note"), told(paper));
  const all = [...Object.keys(SAMPLES), "log-lost", "note"];
  assertEquals([...documented.keys()].toSorted(), all.toSorted());
});

Deno.test("before a node has joined, its log lines name neither it nor a cluster", () => {
  const paper = new Paper();
  const log = new NodeLog(paper, "json", new ManualClock());
  log.event(SAMPLES["join-attempt"][0]);
  log.event(SAMPLES.ready[0]);
  log.event(SAMPLES.warning[0]);
  const [before, after] = paper.lines.map((line) => Object.keys(JSON.parse(line)));
  assertEquals(before, ["time", "level", "event", "address", "ok", "message"]);
  assertEquals(after, ["time", "level", "event", "node", "cluster", "code", "message"]);
});

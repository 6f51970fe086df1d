import { assertEquals } from "@std/assert";
import { idOf } from "../../support/street.ts";
import { answering, membersAnswer, type Moment, runWith, type Said } from "../played_member.ts";

/** A change of a member, and a new master. */
const changed = (number: number, name: string, change: string, tags = {}) => ({
  ...{ type: "event", event: "member", change, cause: "so it is", by: [idOf(0)] },
  member: {
    ...{ id: idOf(number), name, address: `10.0.0.${number}:8001`, state: "alive", role: "voter" },
    ...{ tags, services: [], since: "" },
  },
});
const ELECTED = { type: "event", event: "master", master: idOf(1), term: 4, reason: "elected" };

const MEMBERS = membersAnswer({ ada: "alive", bob: "alive", eve: "dead" });
const BEGINS = { ...MEMBERS, type: "watch" };

/** A member that tells so, and a person who has seen enough then. */
function telling(...events: Said[]) {
  return answering({
    members: MEMBERS,
    watch: (_, { program }: Moment) => [BEGINS, 100, ...events, 100, () => program.signal()],
  });
}

const AT = "1970-01-01T00:00:00+00:00".length;
/** Lines without the times at their beginnings and without colours. */
const linesOf = (out: string) =>
  // deno-lint-ignore no-control-regex
  out.replaceAll(/\x1b\[[\d;]*m/g, "").split("\n").map((line) =>
    /^\d{4}-\d\d-\d\dT/.test(line) ? line.slice(AT + 1) : line.replace(/^\d\d:\d\d:\d\d /, "")
  );

Deno.test("watch prints events until a signal, its timeout or a lost connection", async () => {
  const events = [changed(1, "bob", "dead"), changed(3, "joe", "joined"), ELECTED];
  const said = [
    "bob is dead: so it is, by ada",
    "joe (10.0.0.3:8001) joined: so it is, by ada",
    "bob is the master, term 4: elected",
  ];
  const { code, out, asked } = await runWith(["watch"], telling(...events));
  assertEquals([code, linesOf(out), asked], [0, said, [{ type: "watch" }]]);
  const person = await runWith(["watch"], telling(...events), { isTerminal: true });
  const [beginning, date, ...rest] = linesOf(person.out);
  assertEquals([beginning, /^\d{4}-\d\d-\d\d, UTC/.test(date ?? ""), rest], [
    ...["watching 2 members: ada is the master, term 3", true, said],
  ]);
  const json = await runWith(["watch", "--json"], telling(...events), { isTerminal: true });
  const first = JSON.parse(json.out.split("\n")[0] ?? "");
  assertEquals(Object.entries(first).slice(0, 3), [
    ...[["event", "member"], ["time", first.time], ["change", "dead"]],
  ]);
  assertEquals(json.out.split("\n").length, 3);

  const [one = {}, two = {}] = events;
  // What a later node says beside that is nothing to it.
  const later = { ...two, type: "later" };
  const late = answering({ watch: [BEGINS, 300, one, later, 200, two] });
  const timed = await runWith(["watch", "--timeout", "500ms"], late);
  assertEquals([timed.code, linesOf(timed.out)], [0, said.slice(0, 1)]);
  // Nobody reads on, as behind `head -n 1`.
  const closed = Promise.withResolvers<void>();
  const read = answering({ watch: [BEGINS, one, 100, () => closed.resolve(), 100, two] });
  const unread = await runWith(["watch"], read, { closed: closed.promise });
  assertEquals([unread.code, linesOf(unread.out)], [0, said.slice(0, 1)]);
  const gone = await runWith(
    ["watch"],
    answering({
      watch: (_, { link }) => [BEGINS, one, () => link.end({ kind: "reset", message: "it died" })],
    }),
  );
  assertEquals([gone.code, linesOf(gone.out), gone.err], [
    ...[1, said.slice(0, 1), "muster: The connection to node0 closed: it died"],
  ]);
});

Deno.test("a watch begins with who leads, if somebody does", async () => {
  const table: [members: Record<string, string>, master: string | null, says: string][] = [
    [{ ada: "alive" }, idOf(0), "watching 1 member: ada is the master, term 3"],
    [{ ada: "alive", bob: "suspect" }, null, "watching 2 members: there is no master"],
    [{ ada: "dead", bob: "dead" }, idOf(9), "watching 0 members: there is no master"],
  ];
  for (const [members, master, says] of table) {
    const begins = { ...membersAnswer(members), master, type: "watch" };
    const watch = (_: unknown, { program }: Moment) => [begins, () => program.signal()];
    const { out } = await runWith(["watch"], answering({ watch }), { isTerminal: true });
    assertEquals(linesOf(out)[0], says);
  }
});

Deno.test("members --watch adds a line for each change of a matching member", async () => {
  const inA = { zone: "a" };
  const events = [changed(1, "bob", "dead", inA), changed(3, "joe", "joined"), ELECTED];
  const all = await runWith(["members", "--watch"], telling(...events));
  assertEquals(linesOf(all.out), [
    "ada  10.0.0.0:8001  alive  master",
    "bob  10.0.0.1:8001  alive  voter",
    "eve  10.0.0.2:8001  dead  voter",
    "bob is dead: so it is, by ada",
    "joe (10.0.0.3:8001) joined: so it is, by ada",
    "bob is the master, term 4: elected",
  ]);
  const some = await runWith(["members", "--watch", "--tag", "zone=a"], telling(...events));
  assertEquals(linesOf(some.out), [
    "bob is dead: so it is, by ada",
    "bob is the master, term 4: elected",
  ]);
  // Both others look again after each change.
  const json = await runWith(["members", "--watch", "--json"], telling(...events));
  const documents = json.out.split("\n").map((line) => JSON.parse(line).members.length);
  assertEquals([documents, json.asked.length], [[3, 3, 3, 3], 5]);
  const drawn = await runWith(["members", "--watch"], telling(...events), { isTerminal: true });
  assertEquals(drawn.asked.filter(({ type }) => type === "members").length, 4);
  assertEquals(drawn.out.endsWith("\x1b[?25h\x1b[?1049l"), true);
});

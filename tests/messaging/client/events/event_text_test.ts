import { assertEquals } from "@std/assert";
import {
  byText,
  describeEvent,
  MemberNames,
  nameAndAddress,
} from "../../../../lib/messaging/client/events/mod.ts";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";

const ID = "01890000-0000-7000-8000-000000000001";
const ADA = { id: ID, name: "ada", address: "10.0.0.1:8001", services: ["greet"] };

/** Each kind of event, with its sentence and the tone of that. */
const EVENTS: [event: JsonObject, text: string, tone: string | undefined][] = [
  [
    { event: "master", master: ID, name: "ada", term: 3, reason: "elected" },
    "ada is the master, term 3: elected",
    "name",
  ],
  [
    { event: "master", master: ID, term: 3, reason: "elected" },
    "01890000-0000 is the master, term 3: elected",
    "name",
  ],
  [{ event: "master", master: null, reason: "it left" }, "there is no master: it left", "bad"],
  [{ event: "voters", names: ["ada", "bob"], notes: [] }, "voters: ada, bob", "gone"],
  [{ event: "voters", names: ["ada"], notes: ["one", "two"] }, "one; two", "doubtful"],
  [
    { event: "guest", member: { name: "42", address: "a:1" } },
    "guest 42 (a:1) said hello",
    undefined,
  ],
  [{ event: "join-attempt", address: "a:1", message: "refused" }, "join a:1: refused", "doubtful"],
  [{ event: "join-attempt", address: "a:1", message: "in", ok: true }, "join a:1: in", "good"],
  [{ event: "gathering", message: "for two" }, "waiting: for two", "doubtful"],
  [{ event: "warning", code: "TIMEOUT", message: "slow" }, "warning TIMEOUT: slow", "doubtful"],
  [
    { event: "leaving", reason: "asked to", calls: 2, withinMs: 2_500 },
    "leaving: asked to; waiting for calls in flight (2), at most 2.5 s",
    "doubtful",
  ],
  [{ event: "program", program: "a", worker: 2, change: "ready", message: "is" }, "a#2 is", "good"],
  [{ event: "program", program: "a", change: "hung", message: "hangs" }, "a hangs", "doubtful"],
  [
    { event: "line", program: "a", worker: 1, text: "\x1b[1m", level: "error" },
    "a#1 ",
    "bad",
  ],
  [{ event: "line", program: "a", worker: 1, text: "t", level: "warning" }, "a#1 t", "doubtful"],
  [{ event: "line", program: "a", worker: 1, text: "t", level: "info" }, "a#1 t", undefined],
  [
    { event: "ready", id: ID, name: "ada", founded: true, cluster: ID },
    "ada founded cluster 01890000-0000",
    "good",
  ],
  [
    { event: "ready", id: ID, name: "ada", founded: false, cluster: ID },
    "ada is a member of cluster 01890000-0000",
    "good",
  ],
  [{ event: "page", url: "http://a/" }, "status page: http://a/", undefined],
  [{ event: "stopped", reason: "asked to" }, "stopped: asked to", "gone"],
  [{ event: "new", of: "a later version" }, '{"event":"new","of":"a later version"}', undefined],
];

Deno.test.each(EVENTS)("an event is one sentence: %j", (event, text, tone) => {
  assertEquals(describeEvent(event, new MemberNames()), { text, tone } as never);
});

Deno.test("a member event names its reporters, unless its cause already does", () => {
  const names = new MemberNames();
  const told = (change: string, more: JsonObject = {}) => {
    const { text, tone } = describeEvent({ event: "member", change, member: ADA, ...more }, names);
    return [text, tone];
  };
  assertEquals(told("joined"), ["ada (10.0.0.1:8001) joined", "good"]);
  assertEquals(told("updated"), ["ada changed", undefined]);
  assertEquals(told("updated", { member: { ...ADA, services: ["x", "b"] } }), [
    "ada offers b, x",
    undefined,
  ]);
  assertEquals(told("updated", { member: { ...ADA, services: [] } }), [
    "ada offers nothing",
    undefined,
  ]);
  names.learn({ id: "b", name: "bob" });
  names.learn({ id: "e", name: "eve" });
  const cause = "no answer";
  assertEquals(told("dead", { cause, by: ["b", "e"] }), [
    "ada is dead: no answer, by bob, eve",
    "bad",
  ]);
  assertEquals(
    told("suspect", { cause: "bob, eve: refused", by: ["b"] })[0],
    "ada is suspect: bob, eve: refused",
  );
  // Who is not named there is.
  assertEquals(
    told("suspect", { cause: "bob: refused", by: ["b", "e"] })[0],
    "ada is suspect: bob: refused, by bob, eve",
  );
  // Its own word about itself needs no witness.
  assertEquals(told("left", { cause, by: [ID] }), ["ada left: no answer", "gone"]);
  assertEquals(told("removed", {}), ["ada was removed", "gone"]);
  assertEquals(names.of(ID), "ada");
  assertEquals(told("forgotten"), ["ada is forgotten", undefined]);
  assertEquals(names.of(ID), "01890000-0000");
});

Deno.test("a name that equals the address is shown once, and an empty reporter list is omitted", () => {
  assertEquals(nameAndAddress({ name: "a:1", address: "a:1" }), "a:1");
  assertEquals([byText([], new MemberNames()), byText(undefined, new MemberNames())], ["", ""]);
});

Deno.test("a node that is ready is known by its name from then on", () => {
  const names = new MemberNames();
  describeEvent({ event: "ready", id: ID, name: "ada", cluster: ID }, names);
  assertEquals([names.of(ID), byText([ID], names)], ["ada", "by ada"]);
  for (const odd of [null, "text", { name: "nobody" }, { id: 5 }]) {
    names.learn(odd);
    names.forget(odd);
  }
  assertEquals(names.of(ID), "ada");
});

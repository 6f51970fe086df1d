import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { ClusterError } from "../../../lib/mod.ts";
import {
  Backlog,
  BACKLOG_CHARACTERS,
  Batch,
  checkName,
  EventBudget,
  matches,
  needToSubscribe,
  NODE_BACKLOG_CHARACTERS,
  PatternIndex,
  Sequences,
} from "../../../lib/pubsub/fanout/mod.ts";
import { DeliveryQueue } from "../../../lib/pubsub/delivery_queue.ts";
import { RuleRights } from "../../../lib/security/rules/mod.ts";

const names = (...tokens: string[]) =>
  fc.array(fc.constantFrom(...tokens), { minLength: 1, maxLength: 3 }).map((all) => all.join("."));
const topics = names("a", "ab", "b", "$client");
const patterns = fc.tuple(names("a", "ab", "b", "*"), fc.boolean())
  .map(([name, isOpen]) => isOpen ? name.replace(/[^.]+$/, ">") : name);

function matchesByRegex(pattern: string, topic: string) {
  const source = pattern.replaceAll(".", "\\.").replaceAll("*", "[^.]+").replace(">", ".+");
  return new RegExp(`^(?!\\$)${source}$`).test(topic);
}

Deno.test("the index and the matcher agree with a regular expression", () => {
  const property = fc.property(fc.uniqueArray(patterns), topics, (all, topic) => {
    const index = new PatternIndex<string>();
    for (const pattern of all) index.add(pattern, pattern);
    for (const pattern of all.splice(0, 2)) index.delete(pattern, pattern);
    const expected = all.sort().filter((pattern) => matchesByRegex(pattern, topic));
    assertEquals(index.match(topic).sort(), expected);
    assertEquals(all.filter((pattern) => matches(pattern, topic)), expected);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

Deno.test("a permitted pattern matches only permitted topics", () => {
  const grants = fc.constantFrom("a", "a*", "a.*", "a.>", "a.b", "a.b.>", ">", "*");
  const property = fc.property(grants, patterns, topics, (grant, pattern, topic) => {
    const rights = new RuleRights([`subscribe:${grant}`]);
    return !rights.allows(needToSubscribe(pattern)) || !matches(pattern, topic) ||
      rights.allows({ action: "subscribe", name: topic });
  });
  fc.assert(property, { seed: 1, numRuns: 3_000 });
});

Deno.test("a wildcard in a rule means what it does in a pattern", () => {
  const wanted = ["a", "a.b", "a.*", "a.>", "a.b.c", "a.*.c", "a.b.*", "*.b", "ab.c"];
  const granted = (rule: string) =>
    wanted.filter((pattern) => new RuleRights([rule]).allows(needToSubscribe(pattern)));
  assertEquals(granted("subscribe:a.*"), ["a.b", "a.*"]);
  assertEquals(granted("subscribe:a.>"), wanted.slice(1, -2));
  assertEquals(granted("subscribe:*"), wanted);
  const rights = new RuleRights(["publish:a.*", "call:a.*"]);
  assert(!rights.allows({ action: "publish", name: "a.b.c" }));
  assert(rights.allows({ action: "call", name: "a.b.c" }));
});

Deno.test("an invalid topic or pattern is named in the error", () => {
  const never = ["", ".", "a.", "a..b", "a b", "a\n", "\ud800", "a*", ">.a", "$x", "$client.>"];
  for (const name of [...never, "x".repeat(129), `${"a.".repeat(16)}a`]) {
    assertThrows(() => checkName("topic", name), ClusterError, JSON.stringify(name));
    assertThrows(() => checkName("pattern", name), ClusterError, JSON.stringify(name));
  }
  assertThrows(() => checkName("topic", "a.*"), ClusterError, "only a pattern");
  for (const name of ["größe.日本", "a/b:c", `${"a.".repeat(15)}a`]) checkName("topic", name);
});

Deno.test("stopped subscribers and silent members share one budget, and a reader loses nothing", () => {
  const budget = new EventBudget();
  const batch = new Batch("[]", 1, 60_000);
  const text = "x".repeat(60_000);
  const reader = new Backlog(budget);
  const stopped: Backlog[] = [];
  let failed = 0;
  // One after another: each finds the memory taken by those before it.
  for (let n = 0; n < 200; n++) {
    const backlog = stopped[n] = new Backlog(budget);
    const member = new DeliveryQueue(budget, () => new Promise(() => {}));
    for (let sent = 0; sent < 300; sent++) {
      backlog.add(batch, sent % 10 === 0);
      if (member.hasRoom(false)) member.add(text, () => failed++);
    }
    assert(budget.sheddable < 1.2 * NODE_BACKLOG_CHARACTERS, `${budget.sheddable} with ${n}`);
    assert(budget.awaited < 1.2 * NODE_BACKLOG_CHARACTERS);
  }
  assert(failed > 0, "the senders of dropped deliveries are told");
  while (reader.characters < BACKLOG_CHARACTERS / 64) reader.add(batch, false);
  assert(reader.add(batch, true));
  assertEquals(reader.lost, 0);
  for (const [n, backlog] of stopped.entries()) {
    const positions: number[] = [];
    let at = 0;
    for (let item = backlog.take(); item !== undefined; item = backlog.take()) {
      if (item instanceof Batch) positions.push(at++);
      else at += item.lost as number;
    }
    assertEquals([at, positions.length], [300, backlog.accepted]);
    if (n === 0) assertEquals(positions.filter((at) => at % 10 === 0).length, 30, "awaited stay");
  }
  assertEquals(budget.awaited, batch.weight);
});

Deno.test("stopped subscribers that were cut back leave a reader room for a long burst", () => {
  const budget = new EventBudget();
  const batch = new Batch("[]", 1, 1_000);
  const [reader, ...stopped] = Array.from({ length: 1_000 }, () => new Backlog(budget));
  for (let sent = 0; sent < 200; sent++) for (const each of stopped) each.add(batch, false);
  while (reader!.characters < BACKLOG_CHARACTERS / 2) assert(reader!.add(batch, false));
  assertEquals(reader!.lost, 0);
});

Deno.test("events that were reported as lost are dropped if they still arrive", () => {
  const sequences = new Sequences();
  assertEquals(sequences.advance(1, 5, 2), 3);
  assert(sequences.advance(1, 3, 3) < 0);
  assertEquals(sequences.advance(1, 6, 1), 0);
});

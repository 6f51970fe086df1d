import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { ClusterError } from "../../lib/mod.ts";
import {
  Backlog,
  Batch,
  checkName,
  matches,
  needToSubscribe,
  NODE_BACKLOG_CHARACTERS,
  PatternIndex,
  Sequences,
} from "../../lib/pubsub/fanout/mod.ts";
import { RuleRights } from "../../lib/security/rules/mod.ts";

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

Deno.test("many stopped subscribers share one budget, and leave room for one that reads", () => {
  const budget = { backlogs: 0, characters: 0 };
  const [reader, ...stopped] = Array.from({ length: 200 }, () => new Backlog(budget));
  const batch = new Batch("[]", 1, 60_000);
  for (const backlog of stopped) while (backlog.add(batch, false));
  assert(budget.characters < 2.1 * NODE_BACKLOG_CHARACTERS);
  assert(reader!.add(batch, false));
  for (const backlog of [reader!, ...stopped]) backlog.release();
  assertEquals(budget, { backlogs: 0, characters: 0 });
});

Deno.test("events that were reported as lost are dropped if they still arrive", () => {
  const sequences = new Sequences();
  assertEquals(sequences.advance(1, 5, 2), 3);
  assert(sequences.advance(1, 3, 3) < 0);
  assertEquals(sequences.advance(1, 6, 1), 0);
});

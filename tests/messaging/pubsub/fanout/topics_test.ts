import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { ClusterError } from "../../../../lib/mod.ts";
import {
  checkName,
  matches,
  needToPublish,
  needToSubscribe,
  PatternIndex,
} from "../../../../lib/messaging/pubsub/fanout/mod.ts";
import { RuleRights } from "../../../../lib/cluster/security/rules/mod.ts";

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
  fc.assert(property, { seed: 1, numRuns: 300 });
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

Deno.test("an error says which rule a name breaks", () => {
  const cases = [
    ["topic", 7, "Invalid topic: expected a string"],
    ["topic", "a..b", "non-empty tokens"],
    ["pattern", "a b", "spaces and control characters"],
    ["group", ">", "only a pattern"],
    ["pattern", "a*", "a whole token"],
    ["pattern", "a.>.b", "must be the last token"],
    ["pattern", "$client.a", "reserved"],
    ["group", "x".repeat(1_000), `"${"x".repeat(140)}": the limit is 128 characters`],
  ] as const;
  for (const [kind, name, text] of cases) {
    assertThrows(() => checkName(kind, name), ClusterError, text);
  }
  for (const name of ["*", ">", "*.a.*", "a.>", "x".repeat(128)]) checkName("pattern", name);
});

Deno.test("a client's private topic matches only itself, and a service may publish on it", () => {
  checkName("topic", "$client.a");
  const index = new PatternIndex<string>();
  const all = ["$client.a", "$client.b", "*.a", ">"];
  for (const pattern of all) index.add(pattern, pattern);
  assertEquals(index.match("$client.a"), ["$client.a"]);
  assertEquals(all.filter((pattern) => matches(pattern, "$client.a")), ["$client.a"]);
  assertEquals(index.match("a.$b"), [">"]);
  assertEquals(needToPublish("$client.a").or, { action: "offer" });
  assertEquals(needToPublish("a"), { action: "publish", name: "a" });
});

import { assertEquals } from "@std/assert";
import type { Need } from "../../../../lib/base/core/mod.ts";
import {
  BUILT_IN_ROLES,
  roleFault,
  ruleFault,
  RuleRights,
} from "../../../../lib/cluster/security/rules/mod.ts";

const needs: [rules: string[], need: Need, isAllowed: boolean][] = [
  [["see"], { action: "see" }, true],
  [["see"], { action: "operate" }, false],
  [["admin"], { action: "operate" }, true],
  [["admin"], { action: "read", name: "$lock/a" }, true],
  [["read:a"], { action: "read", name: "a" }, true],
  [["read:a"], { action: "read", name: "ab" }, false],
  [["read:a"], { action: "write", name: "a" }, false],
  [["read:a*"], { action: "read", name: "ab" }, true],
  [["read:a*"], { action: "read", name: "a", isPrefix: true }, true],
  [["read:a*"], { action: "read", name: "", isPrefix: true }, false],
  [["read:a"], { action: "read", name: "a", isPrefix: true }, false],
  [["read:a/*"], { action: "read", name: "a", isPrefix: true }, false],
  [["read:*"], { action: "read", name: "", isPrefix: true }, true],
  [["read:*"], { action: "read", name: "$lock/a" }, false],
  [["read:$lock/*"], { action: "read", name: "$lock/a" }, true],
  [["read"], { action: "read", name: "a" }, false],
  [["read:a:b"], { action: "read", name: "a:b" }, true],
  [[], { action: "see" }, false],
  [["read:b", "read:a"], { action: "read", name: "a" }, true],
  [["see"], { action: "operate", or: { action: "see" } }, true],
  [["read:a"], { action: "operate", or: { action: "see" } }, false],
];

Deno.test.each(needs)("rules %j to %j: %s", (rules, need, isAllowed) => {
  assertEquals(new RuleRights(rules).allows(need), isAllowed);
});

Deno.test("a role that makes no sense says what is wrong with it", () => {
  const longest = [`read:${"x".repeat(251)}`, ...Array(63).fill("see")];
  for (const rules of [...Object.values(BUILT_IN_ROLES), longest, [], ["read:*"], ["read:"]]) {
    assertEquals(ruleFault(rules), undefined);
  }
  const wrong = ["see", ["look"], ["read:*a"], [""], [1], ["x".repeat(257)], Array(65).fill("see")];
  for (const rules of wrong) assertEquals(typeof ruleFault(rules), "string", String(rules));
});

Deno.test("a role has a name of its own and sound rules, or says what it lacks", () => {
  assertEquals(roleFault(["operator-2", ["see"]]), undefined);
  assertEquals(roleFault(["r".repeat(64), []]), undefined);
  const table: [role: unknown, fault: string][] = [
    [undefined, "name"],
    [{ 0: "operator-2", 1: ["see"] }, "name"],
    [["two words", ["see"]], "name"],
    [["r".repeat(65), ["see"]], "name"],
    [["operator-2"], "array"],
    [["operator-2", ["look"]], "must start with one of"],
    ...Object.entries(BUILT_IN_ROLES).map((role): [unknown, string] => [role, "is built in"]),
  ];
  for (const [role, fault] of table) {
    assertEquals(roleFault(role)?.includes(fault), true, `${fault}: ${roleFault(role)}`);
  }
});

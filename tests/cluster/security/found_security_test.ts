import { assertEquals } from "@std/assert";
import { soundRoles } from "../../../lib/cluster/security/found_security.ts";
import { ROLES, ROLES_BYTES, RULE_CHARACTERS } from "../../../lib/cluster/security/rules/mod.ts";

/** A sound role of so many bytes as JSON. */
function roleOf(name: string, bytes: number): [string, string[]] {
  const rules: string[] = [];
  let left = bytes - JSON.stringify([name, []]).length + 1;
  while (left > 0) {
    // The last one needs room for an action.
    const size = Math.min(RULE_CHARACTERS + 3, left > RULE_CHARACTERS + 3 ? left - 9 : left);
    rules.push("read:".padEnd(size - 3, "x"));
    left -= size;
  }
  return [name, rules];
}

Deno.test("a new cluster begins with the roles of a backup that are sound, and no others", () => {
  const roles = { see: ["see"], admin: ["see"], "No name": ["see"], odd: ["fly"], all: ["admin"] };
  assertEquals(soundRoles(roles), [["see", ["see"]], ["all", ["admin"]]]);
  for (const none of [undefined, null, "roles", ["see"]]) assertEquals(soundRoles(none), []);
});

Deno.test("a cluster takes as many of a backup's roles as it may have, and no larger ones", () => {
  const many = Array.from(
    { length: ROLES + 1 },
    (_, at): [string, string[]] => [`r${at}`, ["see"]],
  );
  assertEquals(soundRoles(Object.fromEntries(many)), many.slice(0, ROLES));
  const names = Array.from({ length: 8 }, (_, at) => `r${at}`);
  for (const [more, taken] of [[0, 8], [1, 7]] as const) {
    const large = names.map((name) => roleOf(name, ROLES_BYTES / 8 + (name === "r7" ? more : 0)));
    assertEquals(soundRoles(Object.fromEntries(large)), large.slice(0, taken));
  }
});

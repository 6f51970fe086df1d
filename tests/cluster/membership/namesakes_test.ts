import { assertEquals } from "@std/assert";
import { namesakeNotes, namesakeText } from "../../../lib/cluster/membership/namesakes.ts";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";

Deno.test("live members with one name are noted, but not an earlier run of the same node", () => {
  const members = (...given: [name: string, address: string, state?: string][]) =>
    given.map(([name, address, state = "alive"]) => ({ name, address, state }) as Member);
  const both = members(["ada", "a:1"], ["grace", "a:2"], ["ada", "a:3", "suspect"]);
  assertEquals(namesakeNotes(both), [namesakeText("ada", ["a:1", "a:3"])]);
  assertEquals(namesakeNotes(members(["ada", "a:1"], ["ada", "a:1"], ["ada", "a:2", "dead"])), []);
});

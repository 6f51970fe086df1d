import { assertEquals } from "@std/assert";
import type { Command } from "../../../lib/cli/command.ts";
import {
  allMeanings,
  argumentMeaning,
  meaningOf,
} from "../../../lib/cli/completion/usage_places.ts";

const FLAGS = [{ name: "all", summary: "" }, { name: "to", value: "NODE", summary: "" }];

/** What may stand at each place of a command, from the first. */
function places(count: number, ...usage: string[]): string[] {
  const command = { name: "do", usage: usage.map((form) => `do ${form}`) } as unknown as Command;
  return Array.from({ length: count }, (_, before) => {
    const { words, kinds } = argumentMeaning(command, FLAGS, before);
    return [...words, ...kinds].join(" ");
  });
}

Deno.test("what an argument may be follows from the forms of a usage", () => {
  assertEquals(places(3, "KEY NODE"), ["keys", "members", ""]);
  assertEquals(places(4, "[NODE] SERVICE [JSON]"), [
    "members services",
    "services free",
    "free",
    "",
  ]);
  assertEquals(places(3, "KEY…"), ["keys", "keys", "keys"]);
  assertEquals(places(3, "KEY [NODE…]"), ["keys", "members", "members"]);
  assertEquals(places(3, "LOCK -- CMD [ARGUMENTS…]"), ["locks", "shell commands", "files"]);
  assertEquals(places(2, "NODE|master", "SERVICE FILE"), ["master members services", "files"]);
  assertEquals(places(2, "PROGRAM[#WORKER] [FLAGS]"), ["programs", ""]);
  // The value of a flag is no argument, what follows a flag without one is.
  assertEquals(places(2, "--to NODE KEY"), ["keys", ""]);
  assertEquals(places(2, "--all KEY"), ["keys", ""]);
  assertEquals(places(2, "[--to NODE] KEY FILE"), ["keys", "files"]);
});

Deno.test("a placeholder yields literal words, kinds of names, or is unknown", () => {
  assertEquals(meaningOf("alive|dead"), { words: ["alive", "dead"], kinds: [], unknown: [] });
  assertEquals(meaningOf("ROLE[,…]", "-|@FILE", "ROLE"), {
    ...{ words: [], kinds: ["roles", "files"], unknown: [] },
  });
  assertEquals(meaningOf("ODD"), { words: [], kinds: ["free"], unknown: ["ODD"] });
  const command = { name: "do", usage: ["do KEY", "do ODD [NODE]"] } as unknown as Command;
  assertEquals(allMeanings(command, []), {
    ...{ words: [], kinds: ["keys", "free", "members"], unknown: ["ODD"] },
  });
});

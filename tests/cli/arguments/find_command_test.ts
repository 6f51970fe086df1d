import { assertEquals, assertRejects } from "@std/assert";
import type { Catalog, Command } from "../../../lib/cli/command.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";
import { findCommand, meantBy } from "../../../lib/cli/arguments/find_command.ts";

function named(name: string, subcommands?: Command["subcommands"]): () => Promise<Command> {
  const command = { name, usage: [`${name} KEY`, `${name} --all`], subcommands };
  return () => Promise.resolve(command as unknown as Command);
}

const CATALOG: Catalog = {
  node: named(""),
  commands: {
    kv: named("kv", { get: named("kv get"), put: named("kv put"), list: named("kv list") }),
    members: named("members"),
  },
  topics: {},
  summaries: {},
  aliases: { "ls": "members", "kv set": "kv put", "kv ls": "kv list", "show all": "kv list" },
};

Deno.test("command aliases expand, longest match first", () => {
  const table: [typed: string, meant: string | undefined][] = [
    ["ls", "members"],
    ["ls --json", "members --json"],
    ["kv set a 1", "kv put a 1"],
    ["show all", "kv list"],
    ["show", undefined],
    ["kv", undefined],
    ["members ls", undefined],
    ["constructor", undefined],
  ];
  for (const [typed, meant] of table) {
    assertEquals(meantBy(CATALOG, typed.split(" ")), meant?.split(" "), typed);
  }
  assertEquals(meantBy(CATALOG, []), undefined);
});

Deno.test("the first words select the command, and the rest are its arguments", async () => {
  const table: [typed: string, name: string, rest: string[]][] = [
    ["members --json", "members", ["--json"]],
    ["kv get a b", "kv get", ["a", "b"]],
    ["ls a", "members", ["a"]],
    ["kv set a 1", "kv put", ["a", "1"]],
  ];
  for (const [typed, name, rest] of table) {
    const found = await findCommand(CATALOG, typed.split(" "), false);
    assertEquals([found.command.name, found.rest], [name, rest], typed);
  }
});

Deno.test("help falls back to the parent of a missing or unknown subcommand", async () => {
  const table: [typed: string, name: string, rest: string[]][] = [
    ["kv", "kv", []],
    ["kv --help", "kv", ["--help"]],
    ["kv odd -h", "kv", ["odd", "-h"]],
    ["kv get -h", "kv get", ["-h"]],
  ];
  for (const [typed, name, rest] of table) {
    const found = await findCommand(CATALOG, typed.split(" "), true);
    assertEquals([found.command.name, found.rest], [name, rest], typed);
  }
});

Deno.test("an unknown command suggests the closest name", async () => {
  const few = "Too few arguments: muster kv KEY | muster kv --all";
  const table: [typed: string, says: string][] = [
    ["kv", few],
    ["kv --all", few],
    ["membres", 'Unknown command "membres"; did you mean "members"? (muster --help lists all)'],
    ["kv gte", 'Unknown command "kv gte"; did you mean "kv get"? (muster kv --help lists all)'],
    ["kv sett", 'Unknown command "kv sett"; did you mean "kv put"? (muster kv --help lists all)'],
    ["put", 'Unknown command "put"; did you mean "kv put"? (muster --help lists all)'],
    ["set", 'Unknown command "set"; did you mean "kv put"? (muster --help lists all)'],
    ["lss", 'Unknown command "lss"; did you mean "members"? (muster --help lists all)'],
    ["toString", 'Unknown command "toString" (muster --help lists all)'],
    ["kv zebra", 'Unknown command "kv zebra" (muster kv --help lists all)'],
  ];
  for (const [typed, says] of table) {
    const { message } = await assertRejects(
      () => findCommand(CATALOG, typed.split(" "), false),
      UsageError,
    );
    assertEquals(message, says);
  }
});

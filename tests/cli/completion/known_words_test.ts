import { assertEquals } from "@std/assert";
import type { Catalog, Command } from "../../../lib/cli/command.ts";
import { knownWords } from "../../../lib/cli/completion/known_words.ts";

function commandOf(name: string, flag: string, subcommands?: Command["subcommands"]): Command {
  return {
    ...{ name, summary: `does ${name}`, usage: [name], examples: [], arguments: [0, 0] },
    flags: [{ name: flag, summary: `with ${flag}` }],
    ...(subcommands === undefined ? {} : { subcommands }),
    run: () => Promise.resolve(0),
  } as Command;
}

Deno.test("static completions are keyed by the preceding words", async () => {
  const load = (command: Command) => () => Promise.resolve(command);
  const get = commandOf("kv get", "stale");
  const catalog = {
    node: load(commandOf("node", "myport")),
    commands: {
      kv: load(commandOf("kv", "all", { get: load(get) })),
      top: load(commandOf("top", "once")),
    },
  } as unknown as Catalog;
  const known = await knownWords(catalog);
  const texts = new Map(
    [...known].map(([before, words]) => [before, words.map(({ text }) => text)]),
  );
  const first = (before: string) => texts.get(before)?.[0];
  assertEquals([...texts.keys()].toSorted(), ["", " -", "kv", "kv -", "kv get -", "top -"]);
  assertEquals([texts.get(""), texts.get("kv")], [["kv", "top"], ["get"]]);
  assertEquals([" -", "kv -", "kv get -", "top -"].map(first), [
    "--myport",
    "--all",
    "--stale",
    "--once",
  ]);
  assertEquals(texts.get("top -")?.at(-1), "--help");
});

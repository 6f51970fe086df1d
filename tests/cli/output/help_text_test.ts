import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Catalog, Command } from "../../../lib/cli/command.ts";
import { CLUSTER_FLAG, JSON_FLAG } from "../../../lib/cli/arguments/flag_values.ts";
import { helpOf } from "../../../lib/cli/output/help_text.ts";

const LIST: Command = {
  name: "shelf list",
  summary: "what stands on it",
  usage: ["shelf list", "shelf list PREFIX"],
  flags: [CLUSTER_FLAG, JSON_FLAG, { name: "token", value: "T", summary: "who asks" }],
  details: "It is read from the left.",
  examples: [["muster shelf list", "all"], ["muster shelf list a", "what begins with a"]],
  arguments: [0, 1],
  run: () => Promise.resolve(0),
};
const SHELF: Command = {
  ...{ name: "shelf", summary: "books", usage: ["shelf COMMAND"], flags: [], examples: [] },
  arguments: [0, 0],
  subcommands: { list: () => Promise.resolve(LIST) },
  run: () => Promise.resolve(0),
};
const NODE: Command = { ...SHELF, name: "", usage: ["", "COMMAND"] };
const CATALOG: Catalog = {
  node: () => Promise.resolve(NODE),
  commands: { shelf: () => Promise.resolve(SHELF) },
  topics: { Furniture: { shelf: () => Promise.reject(new Error("loaded")) } },
  summaries: { shelf: "books" },
  aliases: { "shelf ls": "shelf list", "books": "shelf list", "board": "shelf" },
};

Deno.test("the help of a command has all that is known of it", async () => {
  const text = await helpOf(LIST, CATALOG);
  assertEquals(text.split("\n"), [
    "muster shelf list: what stands on it",
    "",
    "Usage:",
    "  muster shelf list",
    "  muster shelf list PREFIX",
    "",
    "Aliases: muster shelf ls, muster books.",
    "",
    "Flags:",
    `  --clusterip HOST:PORT[,…]  ${CLUSTER_FLAG.summary}; also -e, --endpoints`,
    `  --json                     ${JSON_FLAG.summary}; also -o json`,
    "  --token T                  who asks",
    "  -h, --help                 show this help",
    "",
    "It is read from the left.",
    "",
    "Examples:",
    "  muster shelf list    all",
    "  muster shelf list a  what begins with a",
    "",
    "Exit codes: 0 success, 1 failure, 2 usage error, 3 no cluster reachable, 4 refused by the " +
    "cluster.",
  ]);
});

Deno.test("help lists a command's subcommands, and the program's commands", async () => {
  const shelf = await helpOf(SHELF, CATALOG);
  assertStringIncludes(shelf, "\n\nCommands:\n  shelf list  what stands on it\n\nFlags:\n");
  assertStringIncludes(shelf, "\n\nAliases: muster board.\n\n");
  const all = await helpOf(NODE, CATALOG);
  assertEquals(
    /^muster \d\S*: books\n\nUsage:\n {2}muster\n {2}muster COMMAND\n\n/.test(all),
    true,
  );
  assertStringIncludes(all, "\n\nFurniture:\n  shelf  books\n\nMore node flags:\n");
  assertStringIncludes(all, "--myport as MUSTER_MYPORT,\n");
  assertEquals(all.includes("Aliases"), false);
});

Deno.test("the help of the program loads none of its commands", async () => {
  const shelf = () => Promise.reject(new Error("it is loaded"));
  const all = await helpOf(NODE, { ...CATALOG, commands: { shelf } });
  assertStringIncludes(all, "\n\nFurniture:\n  shelf  books\n\n");
});

import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Catalog, Command } from "../../../lib/cli/command.ts";
import { type Shell, SHELLS, shellScript } from "../../../lib/cli/completion/mod.ts";

const SHELF = {
  name: "shelf",
  summary: "ada's \\ books",
  flags: [{ name: "all", summary: "each" }],
} as unknown as Command;
const CATALOG: Catalog = {
  node: () => Promise.resolve({ ...SHELF, name: "" }),
  commands: { shelf: () => Promise.resolve(SHELF) },
  topics: {},
  summaries: {},
  aliases: {},
};

Deno.test("each script embeds the static completions, quoted for its shell", async () => {
  const table: Record<Shell, [first: RegExp, words: string, last: string]> = {
    bash: [
      /^# Completion of muster \S+ for bash, made by: muster completions bash$/,
      "  '') printf '%s\\n' 'shelf\tada'\\''s \\ books';;",
      "complete -F _muster muster",
    ],
    zsh: [
      /^#compdef muster$/,
      "  '') printf '%s\\n' 'shelf\tada'\\''s \\ books';;",
      'if [ "$funcstack[1]" = _muster ]; then _muster "$@"; else compdef _muster muster; fi',
    ],
    fish: [
      /^# Completion of muster \S+ for fish, made by: muster completions fish$/,
      "    case ''\n      printf '%s\\n' 'shelf\tada\\'s \\\\ books'",
      "complete -c muster -f -a '(__muster_complete)'",
    ],
  };
  for (const shell of SHELLS) {
    const script = await shellScript(shell, CATALOG);
    const [first, words, last] = table[shell];
    const lines = script.split("\n");
    assertEquals([first.test(lines[0] ?? ""), lines.at(-1)], [true, last], shell);
    assertStringIncludes(script, `\n${words}\n`);
    assertStringIncludes(script, "'--all\teach' '--help\t");
  }
});

/**
 * Generates the command reference, `docs/reference/cli.md`, from the commands' definitions, and the
 * summaries that let the main help list commands without loading them:
 *
 *     deno run --allow-read --allow-write scripts/dev/commands.ts
 *
 * @module
 */
import type { Catalog, Command } from "../../lib/cli/command.ts";
import { CATALOG } from "../../lib/cli/commands/mod.ts";
import { helpOf } from "../../lib/cli/output/help_text.ts";

/** The page that is written. */
export const PAGE = new URL("../../docs/reference/cli.md", import.meta.url);

const HEAD = `# Commands

What \`muster help COMMAND\` prints of each command. This page is written by \`scripts/dev/commands.ts\`.
`;

/** The module that is written. */
export const MODULE = new URL("../../lib/cli/commands/summaries.ts", import.meta.url);

/** The module with the summaries, as the commands are now. */
export async function summariesModule(): Promise<string> {
  const lines = Object.entries((await catalogNow()).summaries)
    .map(([name, summary]) => `  ${name}: ${JSON.stringify(summary)},\n`);
  return `/** What each command does, in a line; written by \`scripts/dev/commands.ts\`. */
export const SUMMARIES: Readonly<Record<string, string>> = {
${lines.join("")}};
`;
}

/** The whole page, as the commands are now. */
export async function commandReference(): Promise<string> {
  const catalog = await catalogNow();
  const sections = [await sectionOf(await catalog.node(), catalog)];
  for (const load of Object.values(catalog.commands)) {
    const command = await load();
    sections.push(await sectionOf(command, catalog));
    for (const loadOne of Object.values(command.subcommands ?? {})) {
      sections.push(await sectionOf(await loadOne(), catalog));
    }
  }
  return [HEAD, ...sections].join("\n");
}

/** The catalog with the summaries that the commands have, whatever was written of them. */
async function catalogNow(): Promise<Catalog> {
  const all = Object.entries(CATALOG.commands);
  const summaries = await Promise.all(
    all.map(async ([name, load]) => [name, (await load()).summary]),
  );
  return { ...CATALOG, summaries: Object.fromEntries(summaries) };
}

async function sectionOf(command: Command, catalog: Catalog): Promise<string> {
  return `## muster${command.name === "" ? "" : ` ${command.name}`}

\`\`\`text
${await helpOf(command, catalog)}
\`\`\`
`;
}

if (import.meta.main) {
  await Deno.writeTextFile(MODULE, await summariesModule());
  await Deno.writeTextFile(PAGE, await commandReference());
}

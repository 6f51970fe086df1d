import { flagsOf } from "../access/cluster_access.ts";
import type { Catalog, Command } from "../command.ts";

/** A completion candidate. */
export interface Word {
  readonly text: string;
  readonly summary: string;
}

type Loaders = Readonly<Record<string, () => Promise<Command>>>;

/** Command names as candidates. */
export async function commandWords(commands: Loaders): Promise<Word[]> {
  return await Promise.all(
    Object.entries(commands)
      .map(async ([text, load]) => ({ text, summary: (await load()).summary })),
  );
}

/** The flags of a command. */
export function flagWords(command: Command): Word[] {
  return [...flagsOf(command), { name: "help", summary: "show help and examples" }]
    .map(({ name, summary }) => ({ text: `--${name}`, summary }));
}

/**
 * The completions that need no cluster, keyed by the preceding words: `kv` has its subcommands, `kv
 * get -` its flags, and ` -` the node's flags.
 */
export async function knownWords(catalog: Catalog): Promise<Map<string, readonly Word[]>> {
  const known = new Map<string, readonly Word[]>();
  known.set("", await commandWords(catalog.commands));
  known.set(" -", flagWords(await catalog.node()));
  for (const [name, load] of Object.entries(catalog.commands)) {
    const command = await load();
    known.set(`${name} -`, flagWords(command));
    if (command.subcommands === undefined) continue;
    known.set(name, await commandWords(command.subcommands));
    for (const [second, loadSecond] of Object.entries(command.subcommands)) {
      known.set(`${name} ${second} -`, flagWords(await loadSecond()));
    }
  }
  return known;
}

import { nearestOf } from "../../base/core/mod.ts";
import type { Catalog, Command } from "../command.ts";
import { UsageError } from "../exit_code.ts";

/** Expands a leading command alias; `undefined` if there is none. */
export function meantBy(
  { aliases }: Catalog,
  words: readonly string[],
): string[] | undefined {
  for (const count of [2, 1]) {
    const typed = words.slice(0, count).join(" ");
    if (words.length < count || !Object.hasOwn(aliases, typed)) continue;
    return [...(aliases[typed] as string).split(" "), ...words.slice(count)];
  }
  return undefined;
}

/**
 * Returns the command that the first words name, and the remaining arguments.
 *
 * @param isLenient whether an unknown subcommand yields its parent, as for help.
 * @throws {UsageError} suggesting the closest name if there is no such command.
 */
export async function findCommand(
  catalog: Catalog,
  words: readonly string[],
  isLenient: boolean,
): Promise<{ command: Command; rest: readonly string[] }> {
  const [first = "", ...rest] = meantBy(catalog, words) ?? words;
  const command = await loadNamed(catalog, first, catalog.commands);
  const { subcommands } = command;
  if (subcommands === undefined) return { command, rest };
  const [second, ...others] = rest;
  if (isLenient && (second === undefined || !Object.hasOwn(subcommands, second))) {
    return { command, rest };
  }
  if (second === undefined || second.startsWith("-")) {
    const load = subcommands[command.defaultSubcommand ?? ""];
    if (load !== undefined) return { command: await load(), rest };
    throw new UsageError(`Too few arguments: muster ${command.usage.join(" | muster ")}`);
  }
  return { command: await loadNamed(catalog, second, subcommands, command), rest: others };
}

async function loadNamed(
  catalog: Catalog,
  name: string,
  commands: Catalog["commands"],
  parent?: Command,
): Promise<Command> {
  const load = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (load !== undefined) return await load();
  const before = parent === undefined ? "" : `${parent.name} `;
  const nearest = nearestOf(name, Object.keys(commands)) ?? aliasNear(catalog, name, before) ??
    await subcommandOf(catalog, name, commands);
  const hint = nearest === undefined ? "" : `; did you mean "${before}${nearest}"?`;
  // A URL may hold a password.
  const shown = name.replace(/:\/\/.*/s, "://…");
  const message = `Unknown command "${before}${shown}"${hint} (muster ${before}--help lists all)`;
  const advice = nearest === undefined ? parent?.unknownSubcommandHint : undefined;
  throw new UsageError(advice === undefined ? message : `${message}\n${advice}`);
}

/** Suggests `kv put` for `kv sett`, through its alias `kv set`. */
function aliasNear({ aliases: known }: Catalog, name: string, before: string): string | undefined {
  const aliases = Object.keys(known).filter((alias) => alias.startsWith(before))
    .map((alias) => alias.slice(before.length))
    .filter((alias) => !alias.includes(" "));
  const nearest = nearestOf(name, aliases);
  return nearest === undefined ? undefined : known[before + nearest]?.slice(before.length);
}

/** Suggests `kv get` for `get`. */
async function subcommandOf(
  catalog: Catalog,
  name: string,
  commands: Catalog["commands"],
): Promise<string | undefined> {
  // Several commands have a `get` or a `set`, but a bare one most likely means a key.
  const kvFirst = Object.entries(commands).sort(([a], [b]) =>
    Number(b === "kv") - Number(a === "kv")
  );
  for (const [parent, load] of kvFirst) {
    const subcommands = (await load()).subcommands ?? {};
    const [, known = name] = meantBy(catalog, [parent, name]) ?? [];
    if (Object.hasOwn(subcommands, known)) return `${parent} ${known}`;
  }
  return undefined;
}

/** Loads data into a database, for the commands `import`, `copy` and `restore`. */
import {
  type CheckedLoad,
  checkLoad,
  loadDatabase,
  type Loaded,
  type LoadRequest,
  type LoadSource,
} from "../../../hosting/procedures/postgres/mod.ts";
import { confirm, YES_FLAG } from "../../arguments/confirm.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { formatBytes, jsonLine } from "../../terminal/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { FLAGS } from "./flags.ts";

/** The flags of every command that loads a database. */
export const LOAD_FLAGS: readonly Flag[] = [
  { name: "as", value: "NAME", summary: "load it into a new database, and replace nothing" },
  YES_FLAG,
  ...FLAGS,
];

/** For the commands whose source may be empty by mistake. */
export const ALLOW_EMPTY_FLAG: Flag = {
  name: "allow-empty",
  summary: "replace the database even if the source has no tables or other objects",
};

/** A load that has been checked and confirmed. */
export interface Load extends CheckedLoad {
  readonly session: AppSession;
  readonly args: ParsedArguments;
  readonly context: CommandContext;
}

/**
 * Checks the load, and asks before it replaces a database. Reads `LOAD_FLAGS`.
 *
 * @param wanted its `description` completes the question "Replace shop in db with …?".
 */
export async function prepareLoad(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  wanted: LoadRequest & { readonly description: string },
): Promise<Load> {
  const beside = args.text("as");
  if (beside !== undefined && !/^[a-z\d][\w-]{0,62}$/i.test(beside)) {
    throw new UsageError(
      'Invalid --as: expected a letter or digit, then up to 62 letters, digits, "_" and "-"',
    );
  }
  const checked = await checkLoad(session, { ...wanted, beside }, timeoutOf(args));
  const { app, database, replacedBytes } = checked;
  if (replacedBytes !== null) {
    const action = `${database} in ${app} (${formatBytes(replacedBytes)})`;
    await confirm(args, context, `replace ${action} with ${wanted.description}`);
  }
  return { ...checked, session, args, context };
}

/** Loads the data and prints the outcome. With `--json`, that has `session.facts`. */
export async function runLoad(load: Load, source: LoadSource): Promise<void> {
  const { session, args, context, app } = load;
  const loaded = await loadDatabase(session, load, source, timeoutOf(args));
  reportLoad(session, args, app, loaded);
  if (args.isOn("json")) context.output.out(jsonLine({ app, ...loaded, ...session.facts }));
}

/** @internal Prints what a load has done, and how to undo it. */
export function reportLoad(
  session: AppSession,
  args: ParsedArguments,
  app: string,
  { database, replaced, tables, bytes }: Loaded,
): void {
  const contextFlag = contextSuffix(args);
  const suggest = (purpose: string, command: string): void =>
    session.say(`To ${purpose}, run muster postgres ${command}${contextFlag}`);
  const contents = `${tables} ${tables === 1 ? "table" : "tables"}, ${formatBytes(bytes)}`;
  session.say(`Loaded ${database} in ${app}: ${contents}`);
  if (replaced === null) return suggest("query it", `shell ${app} ${database}`);
  session.say(`The previous database is kept as ${replaced}`);
  suggest("undo this", `copy ${app} ${replaced} ${database}`);
  suggest("free its space", `drop ${app} ${replaced}`);
}

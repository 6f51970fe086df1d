/**
 * Loads data into a database, for the commands `import`, `copy` and `restore`. `prepareLoad` checks
 * the request and asks for confirmation before any long work. `runLoad` then runs the server's
 * script (`lib/hosting/postgres/loading`), feeds it the data and prints its progress.
 */
import { ClusterError, type JsonObject, OUTCOME_UNKNOWN } from "../../../base/core/mod.ts";
import { base64Pieces } from "../../../hosting/apps/protocol/mod.ts";
import { confirm, YES_FLAG } from "../../arguments/confirm.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { POSTGRES_COMMAND_MS } from "../../limits.ts";
import { formatBytes, jsonLine } from "../../terminal/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { AdminScript, findUpdatedDatabase, runAdmin } from "./database.ts";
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

/** What a command wants to load. */
export interface LoadRequest {
  /** The database server. */
  readonly app: string;
  /** An application, or one of the server's databases. */
  readonly name: string;
  /** Completes the question "Replace shop in db with …?". */
  readonly description: string;
  /** The size of the data, for the check of the disks. By default that of the current database. */
  readonly bytes?: number | undefined;
  /** Whether a source without any object may replace a database. */
  readonly mayBeEmpty?: boolean;
  /** The role that gets the database if that has been dropped. By default one of its name. */
  readonly owner?: string;
  /** Whether the data comes from the server's own archive. */
  readonly isRestore?: boolean;
  /** Set if a larger command asks for confirmation, and prints the report for `--json`. */
  readonly isStep?: boolean;
}

/** @internal A load that has been checked and confirmed. */
export interface Load {
  readonly session: AppSession;
  readonly args: ParsedArguments;
  readonly context: CommandContext;
  readonly app: string;
  /** The database that the request's name stands for, regardless of `--as`. */
  readonly database: string;
  /** The script's argument: see `Request` in `loading/plan.py`. */
  readonly request: JsonObject;
  /** As in the request. */
  readonly isStep: boolean;
}

/** Where the data comes from. */
export type LoadSource =
  /** A dump in any format. A directory comes as a tar archive. */
  | { readonly type: "file"; readonly bytes: AsyncIterable<Uint8Array> }
  /** A running server. `login` is the line that `admin.py loading share` has printed there. */
  | { readonly type: "server"; readonly login: string }
  /**
   * A dump in directory format, in the volume on `member`. `path` is `.muster-replayed-ID` or a
   * directory in it. The load deletes `.muster-replayed-ID`, even if it fails.
   */
  | { readonly type: "directory"; readonly member: string; readonly path: string };

/** The outcome of a load. */
export interface Loaded {
  /** The database that has the data now. */
  readonly database: string;
  /** The new name of the database that it has replaced, if any. */
  readonly replaced: string | null;
  readonly tables: number;
  readonly bytes: number;
}

/** What `admin.py loading check` prints. */
interface Plan {
  readonly database: string;
  /** The size of the database to be replaced, if there is one. */
  readonly replacedBytes: number | null;
  readonly warnings: readonly string[];
}

/** A line that `admin.py loading load` prints. */
interface LoadEvent {
  readonly step?: string;
  /** How much the current step has written. */
  readonly bytes?: number;
  readonly warning?: string;
  readonly loaded?: Loaded;
}

/** @internal Checks the load, and asks before it replaces a database. Reads `LOAD_FLAGS`. */
export async function prepareLoad(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  wanted: LoadRequest,
): Promise<Load> {
  const { app, name, description, bytes, mayBeEmpty = true, owner, isStep = false } = wanted;
  const beside = args.text("as") ?? null;
  if (beside !== null && !/^[a-z\d][\w-]{0,62}$/i.test(beside)) {
    throw new UsageError(
      'Invalid --as: expected a letter or digit, then up to 62 letters, digits, "_" and "-"',
    );
  }
  const { view, replication } = await findUpdatedDatabase(session, app);
  const copies = Object.fromEntries(replication.copies.map(({ id, member }) => [id, member.name]));
  const request = {
    server: app,
    name,
    beside,
    size: bytes ?? null,
    copies,
    ...owner && { owner },
    ...wanted.isRestore && view.project !== undefined && { restores_service: true },
  };
  const { database, replacedBytes, warnings }: Plan = JSON.parse(
    await runAdmin(session, {
      app,
      words: ["loading", "check", JSON.stringify(request)],
      purpose: `load ${beside ?? name}`,
      timeoutMs: timeoutOf(args) ?? POSTGRES_COMMAND_MS,
    }),
  );
  session.warn(warnings);
  if (replacedBytes !== null && !isStep) {
    const action = `${database} in ${app} (${formatBytes(replacedBytes)}) with ${description}`;
    await confirm(args, context, `replace ${action}`);
  }
  const confirmed = {
    ...request,
    name: database,
    may_replace: replacedBytes !== null,
    may_be_empty: mayBeEmpty,
  };
  return { session, args, context, app, database, request: confirmed, isStep };
}

/** @internal Loads the data and prints the outcome. With `--json`, that has `session.facts`. */
export async function runLoad(load: Load, source: LoadSource): Promise<Loaded> {
  const { session, args, context, app, request } = load;
  const directory = source.type === "directory" ? source : undefined;
  const path = directory === undefined ? [] : [directory.path];
  await using script = new AdminScript(session, {
    app,
    words: ["loading", "load", JSON.stringify(request), source.type, ...path],
    purpose: `load ${args.text("as") ?? load.database}`,
    member: directory?.member,
  }, { idleMs: 0, timeoutMs: timeoutOf(args) });
  const following = follow(load, script);
  // Watch the script and the input together: either may fail while the other is blocked on it.
  const loaded = await Promise.race([following, feed(script, source).then(() => following)]);
  report(load, loaded);
  if (args.isOn("json") && !load.isStep) {
    context.output.out(jsonLine({ app, ...loaded, ...session.facts }));
  }
  return loaded;
}

/** Sends the script its standard input. Rejects only if the source cannot be read. */
async function feed({ stream }: AdminScript, source: LoadSource): Promise<void> {
  const login = source.type === "server" ? [new TextEncoder().encode(source.login)] : [];
  for await (const bytes of source.type === "file" ? source.bytes : login) {
    try {
      for (const piece of base64Pieces(bytes)) await stream.send(piece);
    } catch {
      // The script has ended, and `follow` reports why.
      return;
    }
  }
  stream.end();
}

/** Prints the script's progress until it ends. */
async function follow({ session, context, app }: Load, script: AdminScript): Promise<Loaded> {
  using progress = context.progress("load");
  let loaded: Loaded | undefined;
  let reason = "The load ended without a result";
  try {
    for await (const line of script.lines()) {
      const event: LoadEvent = JSON.parse(line);
      if (event.bytes === undefined) progress[Symbol.dispose]();
      else progress.tell(0, 0, formatBytes(event.bytes));
      if (event.step !== undefined) session.say(event.step);
      if (event.warning !== undefined) session.warn([event.warning]);
      loaded ??= event.loaded;
    }
  } catch (error) {
    // The script exits with 1 only if it is sure that it has replaced nothing.
    if (loaded === undefined && script.exitCode === 1) {
      progress[Symbol.dispose]();
      session.say("The load has stopped, and has replaced nothing");
      throw error;
    }
    reason = ClusterError.from(error).message;
  }
  if (loaded !== undefined) return loaded;
  const message = `${reason}. If the load has finished, muster postgres status ${app} lists the ` +
    "new or the replaced database";
  throw ClusterError.from({ code: "FAILED", message, ...OUTCOME_UNKNOWN });
}

function report({ session, args, app }: Load, { database, replaced, tables, bytes }: Loaded): void {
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

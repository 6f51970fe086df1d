/**
 * A *load* fills a database from a dump or another server, as in an import or a restore. Call
 * `checkLoad`, and then `loadDatabase`. Both run the script `lib/hosting/postgres/loading`.
 */
import {
  ClusterError,
  type JsonObject,
  type Millis,
  OUTCOME_UNKNOWN,
} from "../../../base/core/mod.ts";
import { base64Pieces } from "../../apps/protocol/mod.ts";
import { findUpdatedDatabase } from "../databases.ts";
import { POSTGRES_COMMAND_MS } from "../limits.ts";
import type { Session } from "../session.ts";
import { AdminScript, runAdmin } from "./scripts.ts";

/** What is to be loaded. */
export interface LoadRequest {
  /** The database server. */
  readonly app: string;
  /** An application, or one of the server's databases. */
  readonly name: string;
  /** A new database that gets the data, so that nothing is replaced. */
  readonly beside?: string | undefined;
  /** The size of the data, for the check of the disks. By default that of the current database. */
  readonly bytes?: number | undefined;
  /** Whether a source without any object may replace a database. */
  readonly mayBeEmpty?: boolean;
  /** The role that gets the database if that has been dropped. By default one of its name. */
  readonly owner?: string;
  /** Whether the data comes from the server's own archive. */
  readonly isRestore?: boolean;
}

/** A load that the server has checked. */
export interface CheckedLoad {
  /** The database server. */
  readonly app: string;
  /** The database that the request's name stands for, regardless of `beside`. */
  readonly database: string;
  /** The size of the database to be replaced, if there is one. */
  readonly replacedBytes: number | null;
  /** The script's argument: see `Request` in `loading/plan.py`. */
  readonly request: JsonObject;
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
  /** How many tables it has. */
  readonly tables: number;
  /** Its size. */
  readonly bytes: number;
}

/** Checks a load, and reports its warnings. It changes nothing. */
export async function checkLoad(
  session: Session,
  { app, name, beside, bytes, mayBeEmpty = true, owner, isRestore }: LoadRequest,
  timeoutMs: Millis = POSTGRES_COMMAND_MS,
): Promise<CheckedLoad> {
  const { view, replication } = await findUpdatedDatabase(session, app);
  const copies = Object.fromEntries(replication.copies.map(({ id, member }) => [id, member.name]));
  const request = {
    server: app,
    name,
    beside: beside ?? null,
    size: bytes ?? null,
    copies,
    ...owner && { owner },
    ...isRestore && view.project !== undefined && { restores_service: true },
  };
  const words = ["loading", "check", JSON.stringify(request)];
  const purpose = `load ${beside ?? name}`;
  const { database, replacedBytes, warnings }: CheckedLoad & { warnings: string[] } = JSON.parse(
    await runAdmin(session, { app, words, purpose, timeoutMs }),
  );
  session.warn(warnings);
  const checked = { name: database, may_replace: replacedBytes !== null, may_be_empty: mayBeEmpty };
  return { app, database, replacedBytes, request: { ...request, ...checked } };
}

/** Loads the data. Unless its error has `OUTCOME_UNKNOWN`, a failure has replaced nothing. */
export async function loadDatabase(
  session: Session,
  { app, database, request }: CheckedLoad,
  source: LoadSource,
  timeoutMs?: Millis,
): Promise<Loaded> {
  const directory = source.type === "directory" ? source : undefined;
  const path = directory === undefined ? [] : [directory.path];
  await using script = new AdminScript(session, {
    app,
    words: ["loading", "load", JSON.stringify(request), source.type, ...path],
    purpose: `load ${request["beside"] ?? database}`,
    member: directory?.member,
  }, { idleMs: 0, timeoutMs });
  const following = follow(session, app, script);
  // Watch the script and the input together: either may fail while the other is blocked on it.
  return await Promise.race([following, feed(script, source).then(() => following)]);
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

async function follow(session: Session, app: string, script: AdminScript): Promise<Loaded> {
  let loaded: Loaded | undefined;
  let reason = "The load ended without a result";
  try {
    for await (const event of script.events<{ loaded: Loaded }>()) loaded ??= event.loaded;
  } catch (error) {
    // The script exits with 1 only if it is sure that it has replaced nothing.
    if (loaded === undefined && script.exitCode === 1) {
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

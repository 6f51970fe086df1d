/**
 * Shared by the `muster postgres` commands: finds a database among the deployed applications, and
 * runs its administration script, `lib/hosting/postgres/admin.py`, on a member.
 */
import { isPostgresRelease, primaryOf } from "../../hosting/apps/copies/mod.ts";
import {
  type AppView,
  type CopyView,
  EXEC_SERVICE,
  type ExecOutput,
  type ExecResult,
  type ReplicationView,
  type VolumeView,
} from "../../hosting/apps/protocol/mod.ts";
import { ClusterError, type Millis } from "../../base/core/mod.ts";
import { openStream, type Stream } from "../../base/streams/mod.ts";
import type { AppSession } from "../commands/apps/mod.ts";
import { PYTHON } from "../../hosting/postgres/mod.ts";

/** An application that `muster postgres create` has deployed. */
export interface Database {
  readonly view: AppView;
  readonly volume: VolumeView;
  readonly replication: ReplicationView;
  /** Where clients reach the primary. */
  readonly port: number;
}

/** Returns the application as a database, or `undefined` if it is not one. */
export function databaseIn(view: AppView): Database | undefined {
  // `muster postgres` marks the releases that it deploys by their message.
  const message = view.releases.find(({ number }) => number === view.live)?.message;
  const volume = view.volumes?.find(({ name }) => name === "data");
  const port = view.privatePorts?.[0]?.port;
  if (!isPostgresRelease(message ?? "") || !volume?.replication || !port) return undefined;
  return { view, volume, replication: volume.replication, port };
}

/** Fetches the database named `app`. Throws if that application is not a database. */
export async function findDatabase(session: AppSession, app: string): Promise<Database> {
  const database = databaseIn(await session.ask({ op: "show", app }));
  if (database !== undefined) return database;
  throw new ClusterError("BAD_REQUEST", `${app} has no live release from muster postgres create`);
}

/**
 * Prints the primary's warning that a switchover would lose a replication slot. It must be shown
 * beforehand, because the warning disappears once the slot is lost.
 */
export function warnBeforeMove(session: AppSession, copies: readonly CopyView[]): void {
  const note = primaryOf(copies)?.note;
  if (note?.includes("--keep-slot")) session.warn([note]);
}

/** A command of `admin.py`. */
export interface AdminRequest {
  readonly app: string;
  /** The script's arguments, starting with the command's name. */
  readonly words: readonly string[];
  /** The action for the error message, such as "switch over" in "Cannot switch over: …". */
  readonly purpose: string;
  readonly timeoutMs: Millis | undefined;
}

/** Runs `admin.py` on the primary's member, or without a primary on any copy's. Returns stdout. */
export async function runAdmin(
  { client }: AppSession,
  { app, words, purpose, timeoutMs = 0 }: AdminRequest,
): Promise<string> {
  const call = { service: EXEC_SERVICE, body: { app, command: [...PYTHON, "admin.py", ...words] } };
  await using stream: Stream<ExecOutput, ExecResult> = openStream(
    { idleMs: timeoutMs },
    (options) => client.call({ ...call, ...options }),
  );
  stream.end();
  const chunks = await Array.fromAsync(stream);
  const textOf = async (name: "out" | "err"): Promise<string> =>
    (await new Blob(chunks.map((chunk) => Uint8Array.fromBase64(chunk[name] ?? ""))).text()).trim();
  const { code, error } = await stream.result;
  if (code === 0) return await textOf("out");
  const reason = error ?? (await textOf("err") || `its script exited with status ${code}`);
  throw new ClusterError("FAILED", `Cannot ${purpose}: ${reason}`);
}

/**
 * Shared by the `muster postgres` commands: finds a database among the deployed applications, and
 * runs its administration script, `lib/hosting/postgres/admin.py`, on a member.
 */
import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import {
  base64Pieces,
  type CopyView,
  EXEC_SERVICE,
  type ExecOutput,
  type ExecRequest,
  type ExecResult,
} from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError, type Millis } from "../../../base/core/mod.ts";
import { openStream, type Stream, type StreamLimits } from "../../../base/streams/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { type Database, databaseIn, onceReported } from "../../programs/database_servers.ts";
import { PYTHON } from "../../../hosting/postgres/mod.ts";

export { type Database, databaseIn };

/** The revision of the last release's scripts. These commands read no earlier one's replies. */
const OLDEST_SCRIPTS = 4;

/** @internal Fetches the database named `app`. Throws if that application is not a database. */
export async function findDatabase(session: AppSession, app: string): Promise<Database> {
  const show = async () => [await session.ask({ op: "show", app })];
  // `onceReported` asks again for a while if members have yet to report replicas to the master.
  const [database] = await onceReported(session.clock, show);
  if (database !== undefined) return database;
  throw new ClusterError("BAD_REQUEST", `${app} has no live release from muster postgres create`);
}

/**
 * @internal Like `findDatabase`, for a command that needs the scripts of the last release or later.
 * A server's scripts are part of its stored release, so an upgrade of the nodes leaves them as is.
 */
export async function findUpdatedDatabase(session: AppSession, app: string): Promise<Database> {
  const database = await findDatabase(session, app);
  const { env } = await session.ask({ op: "variables", app });
  if (declaredRevision(env) >= OLDEST_SCRIPTS) return database;
  const reason = `${app} runs scripts that are too old for this command`;
  throw new ClusterError("NOT_SUPPORTED", `${reason}: first run muster postgres update ${app}`);
}

function declaredRevision(env: Readonly<Record<string, string>>): number {
  return Number(env["POSTGRES_SCRIPTS_REVISION"] ?? 0);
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
  /** Where it runs. By default on the primary's member, or without a primary on any replica's. */
  readonly member?: string | undefined;
}

/** A command in an application. Disposing of it stops the command. */
export class RemoteScript implements AsyncDisposable {
  /** Takes the script's standard input. */
  readonly stream: Stream<ExecOutput, ExecResult>;
  /** Set once `lines` has seen the script exit. */
  exitCode: number | undefined;
  readonly #purpose: string;
  readonly #outputBytes: number;

  /** `outputBytes` bounds the output of a command that is not ours. */
  constructor(
    { client }: AppSession,
    request: ExecRequest,
    purpose: string,
    limits: StreamLimits,
    outputBytes: number = Infinity,
  ) {
    const call = { service: EXEC_SERVICE.name, body: request };
    this.stream = openStream(limits, (options) => client.call({ ...call, ...options }));
    this.#purpose = purpose;
    this.#outputBytes = outputBytes;
  }

  /** Sends all standard input in the background. If the script ends early, `lines` says why. */
  feed(input: Uint8Array): void {
    const send = async () => {
      for (const piece of base64Pieces(input)) await this.stream.send(piece);
      this.stream.end();
    };
    send().catch(() => {});
  }

  /** Yields the lines of stdout as they arrive. If the script fails, throws with its stderr. */
  async *lines(): AsyncGenerator<string, undefined> {
    const decoder = new TextDecoder();
    const errors: Uint8Array<ArrayBuffer>[] = [];
    let unfinished = "";
    let receivedBytes = 0;
    for await (const { out = "", err } of this.stream) {
      receivedBytes += out.length + (err?.length ?? 0);
      if (receivedBytes > this.#outputBytes) {
        throw new ClusterError("FAILED", `Cannot ${this.#purpose}: its output is too long`);
      }
      if (err !== undefined) errors.push(Uint8Array.fromBase64(err));
      const text = decoder.decode(Uint8Array.fromBase64(out), { stream: true });
      const lines = (unfinished + text).split("\n");
      unfinished = lines.pop() ?? "";
      yield* lines;
    }
    const { code, error } = await this.stream.result;
    this.exitCode = code;
    if (code !== 0) {
      const printed = (await new Blob(errors).text()).trim();
      const reason = error ?? (printed || `its script exited with status ${code}`);
      throw new ClusterError("FAILED", `Cannot ${this.#purpose}: ${reason}`);
    }
    if (unfinished !== "") yield unfinished;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stream[Symbol.asyncDispose]();
  }
}

/** A run of `admin.py`. */
export class AdminScript extends RemoteScript {
  constructor(session: AppSession, request: AdminRequest, limits: StreamLimits) {
    const { app, words, member, purpose } = request;
    const command = [...PYTHON, "admin.py", ...words];
    super(session, { app, command, ...member && { member } }, purpose, limits);
  }
}

/**
 * @internal Runs `admin.py`, and returns stdout. `timeoutMs` limits how long it is silent. Secrets
 * belong in `input`, since a process list shows the arguments.
 */
export async function runAdmin(
  session: AppSession,
  request: AdminRequest & { readonly timeoutMs: Millis | undefined; readonly input?: Uint8Array },
): Promise<string> {
  await using script = new AdminScript(session, request, { idleMs: request.timeoutMs ?? 0 });
  script.feed(request.input ?? new Uint8Array());
  return (await Array.fromAsync(script.lines())).join("\n").trim();
}

/**
 * Moves the data of a running PostgreSQL service to a server. The server's script
 * (`lib/hosting/postgres/moving`) reads the service through a relay on the primary's member, so no
 * row passes through this machine.
 */
import { type Address, ClusterError, type JsonObject } from "../../../../base/core/mod.ts";
import { openStream } from "../../../../base/streams/mod.ts";
import { primaryOf } from "../../../../hosting/apps/copies/mod.ts";
import { EXEC_SERVICE } from "../../../../hosting/apps/protocol/mod.ts";
import type { CommandContext } from "../../../context.ts";
import { formatBytes } from "../../../terminal/mod.ts";
import type { AppSession } from "../../apps/mod.ts";
import { AdminScript, findDatabase } from "../database.ts";

/** A move of all databases and roles of a service. */
export interface Move {
  /** The server that gets them. It must have the role `user`. */
  readonly server: string;
  /** The service's application, its program, and its port inside the image. */
  readonly source: { readonly app: string; readonly program: string; readonly port: number };
  /** The service's superuser. */
  readonly user: string;
  /** That user's password. */
  readonly password: string;
  /** The extensions that an admin has approved. */
  readonly extensions: readonly string[];
}

/** How much a move has copied and compared. */
interface Moved {
  readonly databases: number;
  readonly tables: number;
  readonly rows: number;
}

/** A line that `admin.py moving` prints. */
interface MoveEvent {
  readonly step?: string;
  readonly bytes?: number;
  readonly warning?: string;
  readonly done?: Moved;
}

/**
 * @internal Rehearses a move without the rows, while the clients still run. It replaces nothing.
 *
 * @throws if the move would fail for its schemas, roles, extensions, version or size.
 */
export async function tryMove(
  session: AppSession,
  context: CommandContext,
  move: Move,
): Promise<void> {
  await runScript(session, context, move, { command: "try", signal: session.signal });
}

/**
 * @internal Ends the service's sessions, copies its databases and roles to the server, and compares
 * them. The clients must be stopped. Once it returns, the server's synchronous standby has it all.
 *
 * @param options.fence grows with each command. The server refuses a smaller one than it has seen.
 * @throws unless the server has exactly the service's data. It can then be repeated.
 */
export async function runMove(
  session: AppSession,
  context: CommandContext,
  move: Move,
  options: { readonly fence: number; readonly signal: AbortSignal },
): Promise<void> {
  const moved = await runScript(session, context, move, { command: "move", ...options });
  const { databases, tables, rows } = moved;
  session.say(`The copy is equal (databases: ${databases}, tables: ${tables}, rows: ${rows})`);
}

async function runScript(
  session: AppSession,
  context: CommandContext,
  { server, source, user, password, extensions }: Move,
  { command, fence, signal }: { command: string; fence?: number; signal: AbortSignal },
): Promise<Moved> {
  const purpose = `move the data of ${source.app} to ${server}`;
  const { replication } = await findDatabase(session, server);
  const member = primaryOf(replication.copies)?.member.name;
  if (member === undefined) {
    throw new ClusterError("UNAVAILABLE", `Cannot ${purpose}: that server has no primary`);
  }
  const limits = { idleMs: 0, signal };
  const { app, program, port } = source;
  const body = { app, program, to: port, member, command: [], tunnel: "hold" };
  await using relay = openStream<Address, unknown, typeof limits>(
    limits,
    (options) => session.client.call({ service: EXEC_SERVICE.name, body, ...options }),
  );
  const { value: address } = await relay[Symbol.asyncIterator]().next();
  const request: JsonObject = {
    source: { ...address, user, password },
    extensions: [...extensions],
    copies: Object.fromEntries(replication.copies.map(({ id, member }) => [id, member.name])),
    fence: fence ?? null,
  };
  const words = ["moving", command];
  await using script = new AdminScript(session, { app: server, words, purpose, member }, limits);
  script.feed(new TextEncoder().encode(JSON.stringify(request)));
  const moved = await follow(session, context, script);
  if (moved !== undefined) return moved;
  throw new ClusterError("FAILED", `Cannot ${purpose}: its script ended without a result`);
}

async function follow(
  session: AppSession,
  context: CommandContext,
  script: AdminScript,
): Promise<Moved | undefined> {
  using progress = context.progress("load");
  let moved: Moved | undefined;
  for await (const line of script.lines()) {
    const event: MoveEvent = JSON.parse(line);
    if (event.bytes === undefined) progress[Symbol.dispose]();
    else progress.tell(0, 0, formatBytes(event.bytes));
    if (event.step !== undefined) session.say(event.step);
    if (event.warning !== undefined) session.warn([event.warning]);
    moved ??= event.done;
  }
  return moved;
}

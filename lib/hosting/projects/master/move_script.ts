import { type Address, ClusterError } from "../../../base/core/mod.ts";
import { openStream } from "../../../base/streams/mod.ts";
import { primaryOf } from "../../apps/copies/mod.ts";
import { EXEC_SERVICE } from "../../apps/protocol/mod.ts";
import { findDatabase } from "../../procedures/mod.ts";
import { AdminScript } from "../../procedures/postgres/mod.ts";
import type { Action } from "../protocol/mod.ts";
import { settingsOf } from "./servers.ts";
import type { StepSession } from "./step_session.ts";

/** How much a move has copied and compared. */
interface Moved {
  readonly databases: number;
  readonly tables: number;
  readonly rows: number;
}

/**
 * A server's script in `hosting/postgres/moving`. It reads the service through a relay on the
 * primary's member, so no row passes through the master.
 */
export class MoveScript {
  readonly #session: StepSession;
  readonly #move: Action<"move" | "try-move">;

  constructor(session: StepSession, move: Action<"move" | "try-move">) {
    this.#session = session;
    this.#move = move;
  }

  /** Throws unless the server has exactly the service's data, or for `try`, its schemas. */
  async run(command: "try" | "move"): Promise<Moved> {
    const session = this.#session;
    const { service: app, program, port, extensions } = this.#move;
    const { signal, step: { app: server }, operation: { number, version } } = session;
    const purpose = `move the data of ${app} to ${server}`;
    const { user, password } = settingsOf(session, app);
    const { replication } = await findDatabase(session, server);
    const member = primaryOf(replication.copies)?.member.name;
    if (member === undefined) {
      throw new ClusterError("UNAVAILABLE", `Cannot ${purpose}: that server has no primary`);
    }
    const limits = { idleMs: 0, signal };
    const body = { app, program, to: port, member, command: [], tunnel: "hold" };
    await using relay = openStream<Address, unknown, typeof limits>(
      limits,
      (options) => session.client.call({ service: EXEC_SERVICE.name, body, ...options }),
    );
    const { value: address } = await relay[Symbol.asyncIterator]().next();
    const request = {
      source: { ...address, user, password },
      extensions,
      copies: Object.fromEntries(replication.copies.map(({ id, member }) => [id, member.name])),
      // It grows with each attempt, so the server can refuse one from a master that has stalled.
      fence: number + version,
    };
    const words = ["moving", command];
    await using script = new AdminScript(session, { app: server, words, purpose, member }, limits);
    script.feed(new TextEncoder().encode(JSON.stringify(request)));
    let moved: Moved | undefined;
    for await (const { done } of script.events<{ done: Moved }>()) moved ??= done;
    if (moved !== undefined) return moved;
    throw new ClusterError("FAILED", `Cannot ${purpose}: its script ended without a result`);
  }
}

import { type Clock, sleep, type SqlConnection } from "../../../lib/base/core/mod.ts";
import type { FurtherPart } from "../../../lib/node/mod.ts";
import type { Resource } from "../../../lib/messaging/transactions/mod.ts";

/** A node's connections. Closing them fails its statements, including those in flight. */
interface Client {
  readonly clock: Clock;
  readonly closed: AbortSignal;
}

/** A database for simulations. A statement outside two-phase commit inserts itself as a row. */
export class MemoryDatabase {
  readonly rows: string[] = [];
  readonly markers = new Set<string>();
  readonly prepared = new Map<string, string[]>();
  isDown = false;
  /** The processes, by their clocks, whose statements get no answer until they time out. */
  readonly silentTo = new Set<Clock>();
  /** Acknowledges commits without committing. */
  isLying = false;
  /** Called before and after each statement. */
  onStep = (): unknown => null;
  #generation = 0;

  /** Breaks all connections; prepared work survives. */
  crash(): void {
    this.isDown = true;
    this.#generation++;
  }

  finish(gid: string, shouldCommit: boolean): void {
    const rows = this.prepared.get(gid);
    if (rows === undefined) throw new Error("no such gid");
    if (shouldCommit && this.isLying) return;
    this.prepared.delete(gid);
    if (!shouldCommit) return;
    this.rows.push(...rows);
    this.markers.add(gid);
  }

  /** The database as a node reaches it. A dead process's clock stops, and so do its statements. */
  resource(clock: Clock): Resource {
    const closed = new AbortController();
    const client = { clock, closed: closed.signal };
    return {
      get jobs(): never {
        throw new Error("One-phase jobs need a real database");
      },
      check: () => this.#run(client, () => {}),
      prepared: () => this.#run(client, () => [...this.prepared.keys()]),
      committed: (gids) => this.#run(client, () => gids.filter((gid) => this.markers.has(gid))),
      finish: (gid, decision) => this.#run(client, () => this.finish(gid, decision === "commit")),
      sessions: () => Promise.resolve([]),
      endSession: () => Promise.resolve(),
      markers: (after) =>
        this.#run(client, () => [...this.markers].sort().filter((gid) => gid > after)),
      deleteMarkers: (gids) =>
        this.#run(client, () => gids.forEach((gid) => this.markers.delete(gid))),
      connect: () => Promise.resolve(this.#connect(client)),
      close: () => Promise.resolve(closed.abort()),
    };
  }

  #connect(client: Client): SqlConnection {
    let generation = this.#generation;
    const rows: string[] = [];
    const execute = (text: string) => {
      const [, verb, gid = ""] =
        /^(?:move .*; close "[^"]+"; )?(begin|prepare|commit|rollback)[^';]*'?([\w-]*)/.exec(
          text,
        ) ?? [];
      if (verb === undefined) rows.push(text);
      else if (verb === "prepare") this.prepared.set(gid, rows);
      else if (verb !== "begin" && gid !== "") this.finish(gid, verb === "commit");
      return { rows: [], rowCount: 0 };
    };
    return {
      dialect: "postgres",
      query: (text) => this.#run(client, () => execute(text), generation),
      release: () => generation = -1,
    };
  }

  async #run<T>(
    { clock, closed }: Client,
    statement: () => T,
    generation = this.#generation,
  ): Promise<T> {
    const travel = async () => {
      this.onStep();
      await sleep(clock, this.silentTo.has(clock) ? 5_000 : 1, closed);
      if (closed.aborted) throw new Error("connection closed");
      if (this.silentTo.has(clock)) throw new Error("no answer");
      if (this.isDown || generation !== this.#generation) throw new Error("connection lost");
    };
    await travel();
    const result = statement();
    await travel();
    return result;
  }
}

/** Gives a node those databases as its resources. */
export function withDatabases(databases: Record<string, MemoryDatabase>): FurtherPart {
  return (_below, { ports: { clock } }) => {
    const resources = Object.entries(databases).map(([name, db]) =>
      [name, db.resource(clock)] as const
    );
    const transactions = { resources: new Map(resources), allowsVolatile: false };
    return { name: "resources", supplies: { transactions } };
  };
}

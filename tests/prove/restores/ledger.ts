/**
 * Decides which rows a restore to a given time must hold, without using the archive.
 *
 * A row commits after its insertion, whose time it stores, and before its acknowledgement, whose
 * time its client records. All hosts share one clock. So only a row that was in flight at the
 * target time may be either present or absent, and each client has one row in flight.
 */
import { assert } from "@std/assert";
import type { DatabaseLab } from "../postgres/database_lab.ts";

/** The time of each row's insertion in Unix milliseconds, by the row's name. */
export type Rows = ReadonlyMap<string, number>;

/** How a database differs from the rows up to a time. */
export interface Difference {
  readonly missing: readonly string[];
  readonly extra: readonly string[];
}

/** The time between two rewinds of the database, during which rows are only added. */
interface Epoch {
  readonly from: number;
  readonly initial: Rows;
  readonly acknowledged: readonly { row: string; at: number }[];
  /** The table at the end. It lacks the unacknowledged rows that a failover has discarded. */
  readonly final: Rows;
}

/** Starts and stops a lab's clients, and remembers what they wrote. */
export class Ledger {
  readonly #epochs: Epoch[] = [];
  #open: Pick<Epoch, "from" | "initial"> | undefined;

  /** Starts the clients, with the rows that the database has now. */
  async open(lab: DatabaseLab): Promise<void> {
    this.#open = { initial: await readRows(lab), from: Date.now() };
    await lab.startWriters();
  }

  /** Stops the clients. Only times before this call can be checked. */
  async close(lab: DatabaseLab): Promise<void> {
    assert(this.#open, "The ledger is not open");
    const acknowledged = lab.writers.rows;
    await lab.writers[Symbol.asyncDispose]();
    this.#epochs.push({ ...this.#open, acknowledged, final: await readRows(lab) });
    this.#open = undefined;
  }

  /** Compares the result of a restore with the rows up to `time`. */
  compare(rows: Rows, time: number): Difference {
    const epoch = this.#epochs.findLast(({ from }) => from <= time);
    assert(epoch, `Nothing was recorded at ${time}`);
    const committed = epoch.acknowledged.filter(({ at }) => at < time).map(({ row }) => row);
    return {
      missing: [...epoch.initial.keys(), ...committed].filter((row) => !rows.has(row)),
      extra: [...rows].filter(([row, at]) => at > time || epoch.final.get(row) !== at)
        .map(([row]) => row),
    };
  }

  /** Throws unless these are exactly the rows up to `time`. */
  assertExact(rows: Rows, time: number): void {
    const { missing, extra } = this.compare(rows, time);
    assert(
      missing.length === 0 && extra.length === 0,
      `As of ${new Date(time).toISOString()}, ${missing.length} rows are missing ` +
        `(${missing.slice(0, 3)}), and ${extra.length} are extra (${extra.slice(0, 3)})`,
    );
  }
}

/** Reads the table as the application's role. */
export async function readRows(lab: DatabaseLab, database = "shop"): Promise<Rows> {
  const query = "SELECT name, extract(epoch FROM at) * 1000 FROM numbers";
  const output = await lab.run(`muster postgres shell db ${database} -- -XAtc '${query}'`);
  const lines = output.split("\n").filter(Boolean).map((line) => line.split("|"));
  const rows = new Map(lines.map(([name = "", at]) => [name, Number(at)]));
  assert(rows.size === lines.length, `${database} has duplicate rows`);
  return rows;
}

/** When the newest row was inserted. */
export function lastInsertion(rows: Rows): number {
  return rows.values().reduce((last, at) => Math.max(last, at), 0);
}

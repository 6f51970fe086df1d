/**
 * The workloads of the transaction benchmark, through Muster and without it.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { SqlConnection, SqlPool } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import type { CallOptions, ClusterClient } from "../../lib/mod.ts";
import { SqlBranch } from "../../lib/messaging/transactions/client/sql_branch.ts";
import { branchId, tailOf, TX_TIMEOUT_MS } from "../../lib/messaging/transactions/protocol/mod.ts";

/** Transactions in flight. */
export const CLIENTS = 16;
/** The table of the transfers, in both databases. */
export const ACCOUNTS = `create table account (id int primary key, balance int);
  insert into account values ${Array.from({ length: CLIENTS }, (_, id) => `(${id}, 0)`)}`;
/** The tables of the queues, in PostgreSQL. */
export const QUEUE_TABLES = `create table receipt (id serial primary key);
  create table job (id serial primary key, body text)`;

/** The backlog that a queue works off for each second of a measurement. */
const JOBS = 1_000;
const JOB = "insert into receipt default values";
const TAKE_JOB = "delete from job where id = " +
  "(select id from job order by id limit 1 for update skip locked) returning body";

/** Works for about that long, and returns its commits a second. */
export type Load = (seconds: number) => Promise<number>;

/** Updates one row in each database, atomically. */
export type Transfer = (row: number) => Promise<unknown>;

/** Repeats a transfer from every client, each on a row of its own. */
export function repeating(transfer: Transfer): Load {
  return async (seconds) => {
    const startedAt = performance.now();
    let count = 0;
    await everyClient(async (row) => {
      for (; performance.now() < startedAt + seconds * 1_000; count++) await transfer(row);
    });
    return rateSince(startedAt, count);
  };
}

/** Calls the services `orders` and `stock` in a transaction. */
export function throughMuster(client: ClusterClient, options: CallOptions = {}): Transfer {
  return (row) =>
    client.transact(async (tx) => {
      for (const service of ["orders", "stock"]) await tx.call(service, update(row), options);
    });
}

/** Sends only what two-phase commit needs. It logs nothing, so a crash leaves a partial commit. */
export function bare(postgres: SqlPool, mysql: SqlPool): Transfer {
  return async (row) => {
    const gid = `'${newGid()}'`;
    const [orders, stock] = [await postgres.connect(), await mysql.connect()];
    await run(orders, "begin", update(row));
    await run(stock, `xa start ${gid}`, update(row));
    await Promise.all([
      run(orders, `prepare transaction ${gid}`),
      run(stock, `xa end ${gid}`, `xa prepare ${gid}`),
    ]);
    await Promise.all([run(orders, `commit prepared ${gid}`), run(stock, `xa commit ${gid}`)]);
    for (const connection of [orders, stock]) connection.release(false);
  };
}

/** Like `bare`, with all the SQL of a participant: its marker, timeouts and guards. */
export function guarded(pools: readonly SqlPool[]): Transfer {
  const { clock } = systemPorts();
  return async (row) => {
    const gid = newGid();
    const branches: SqlBranch[] = [];
    for (const pool of pools) {
      const connection = await pool.connect();
      const branch = new SqlBranch(clock, gid, connection);
      branches.push(branch);
      await branch.begin(TX_TIMEOUT_MS, undefined);
      await connection.query(update(row));
    }
    await Promise.all(branches.map((branch) => branch.prepare()));
    await Promise.all(branches.map((branch) => branch.finish("commit")));
  };
}

/** Works off a transactional queue, whose jobs each insert a row into PostgreSQL. */
export async function transactionalQueue(
  client: ClusterClient,
  onePhase: string | null,
): Promise<Load> {
  const queue = client.queue(onePhase === null ? "receipts" : "one-phase-receipts");
  await queue.create({ to: "orders", transactional: true, onePhase, concurrency: CLIENTS });
  return async (seconds) => {
    await queue.pause();
    const batches = Math.ceil(seconds);
    for (let batch = 0; batch < batches; batch++) {
      await queue.putMany(Array.from({ length: JOBS }, () => ({ body: JOB })));
    }
    const startedAt = performance.now();
    let { counts } = await queue.resume();
    while (counts.ready + counts.running + counts.delayed > 0) {
      await delay(10);
      ({ counts } = await queue.show());
    }
    if (counts.dead > 0) throw new Error(`${counts.dead} jobs have failed`);
    return rateSince(startedAt, batches * JOBS);
  };
}

/** The same jobs in a table of that database, where a local transaction runs each exactly once. */
export function jobTable(postgres: SqlPool): Load {
  return async (seconds) => {
    const count = Math.ceil(seconds) * JOBS;
    const producer = await postgres.connect();
    await run(
      producer,
      "truncate job",
      `insert into job (body) select '${JOB}' from generate_series(1, ${count})`,
    );
    producer.release(false);
    const startedAt = performance.now();
    await everyClient(async () => {
      const connection = await postgres.connect();
      for (let isEmpty = false; !isEmpty;) {
        await connection.query("begin");
        const { rows } = await connection.query<{ body: string }>(TAKE_JOB);
        await run(connection, ...rows.map(({ body }) => body), "commit");
        isEmpty = rows.length === 0;
      }
      connection.release(false);
    });
    return rateSince(startedAt, count);
  };
}

function update(row: number): string {
  return `update account set balance = balance + 1 where id = ${row}`;
}

/** A branch id of no cluster, which the nodes' sweeps therefore leave alone. */
function newGid(): string {
  return branchId(`baseline-baseline-${tailOf(crypto.randomUUID(), 12)}`, 0);
}

async function run(connection: SqlConnection, ...statements: string[]): Promise<void> {
  for (const statement of statements) await connection.query(statement);
}

async function everyClient(work: (client: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: CLIENTS }, (_, client) => work(client)));
}

function rateSince(startedAt: number, count: number): number {
  return count * 1_000 / (performance.now() - startedAt);
}

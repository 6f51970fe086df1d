import { setTimeout as delay } from "node:timers/promises";
import type { SqlPool } from "../../lib/core/mod.ts";
import { openSqlPool } from "../../lib/io/databases/mod.ts";
import { systemPorts } from "../../lib/io/mod.ts";
import type { CallOptions, ClusterClient } from "../../lib/mod.ts";
import { SqlBranch } from "../../lib/transactions/client/sql_branch.ts";
import { branchId, tailOf, TX_TIMEOUT_MS } from "../../lib/transactions/protocol/mod.ts";
import { DatabaseServer, needing } from "../../tests/support/database_server.ts";
import { killProcess } from "../../tests/support/kill_process.ts";
import { DurableCluster, type Launcher } from "../prove/durable_cluster.ts";
import { median, medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const CLIENTS = 16;
const BASELINE = "bare client";
const RECOVERY_MS = 60_000;

/** Milliseconds from the master's death to a key write, and to each branch's commit. */
type Failover = Record<"writeMs" | "postgresMs" | "mariadbMs", number>;

/** Median commits a second by contender, and median failover times; `null` without databases. */
export type TransactionReport = { rates: Record<string, number>; failover: Failover } | null;

/** Updates one row in each database, atomically. */
type Transfer = (row: number) => Promise<unknown>;

/** Measures one and three durable members, in turns with a client that runs the same SQL. */
export async function measureTransactions(
  { seconds, rounds }: { seconds: number; rounds: number },
): Promise<TransactionReport> {
  if (needing(["postgres", "mariadb"], "").ignore) return null;
  await using stack = new AsyncDisposableStack();
  const orders = stack.use(await DatabaseServer.start("postgres", { fsync: "on" }));
  const stock = stack.use(
    await DatabaseServer.start("mariadb", { innodb_flush_log_at_trx_commit: "1" }),
  );
  const pools: SqlPool[] = [];
  for (const database of [orders, stock]) {
    await database.query(`create table account (id int primary key, balance int);
      insert into account values ${Array.from({ length: CLIENTS }, (_, id) => `(${id}, 0)`)}`);
    pools.push(stack.adopt(await openSqlPool(database.url), (pool) => pool.close()));
  }
  const launcher = nodeLauncher({ orders: orders.url, stock: stock.url });
  const one = stack.use(new DurableCluster(launcher));
  await one.start(one.place("n1"));
  const three = stack.use(new DurableCluster(launcher));
  await three.startThree();
  const turns = Object.entries({
    "Muster, 1 node": throughMuster(stack.use(await one.connect())),
    "Muster, 3 nodes": throughMuster(stack.use(await three.connect([await three.allVote()]))),
    [BASELINE]: bare(pools),
  }).map(([name, transfer]) => ({ name, transfer, rates: [] as number[] }));
  for (const { transfer } of turns) await measureRate(transfer, 3 * seconds);
  for (let round = 1; round <= rounds; round++) {
    console.error(`transactions: round ${round} of ${rounds}`);
    for (const { transfer, rates } of round % 2 === 1 ? turns : turns.toReversed()) {
      rates.push(await measureRate(transfer, seconds));
    }
  }
  const failovers: Failover[] = [];
  while (failovers.length < rounds) failovers.push(await measureFailover(three, pools));
  return {
    rates: Object.fromEntries(turns.map(({ name, rates }) => [name, median(rates)])),
    failover: medianSample(failovers),
  };
}

/** The report as two tables. */
export function transactionTable(report: TransactionReport): string {
  if (report === null) return "For transactions: apt-get install postgresql mariadb-server";
  const { rates, failover: { writeMs, postgresMs, mariadbMs } } = report;
  const table = (header: string[], figures: Record<string, number>, base = NaN): string =>
    layOut([
      header,
      ...Object.entries(figures).map((
        [name, value],
      ) => [name, whole(value), (value / base).toFixed(2)]),
    ]);
  const times = {
    "key write": writeMs,
    "PostgreSQL branch": postgresMs,
    "MariaDB branch": mariadbMs,
  };
  return [
    table([`${CLIENTS} clients`, "commits/s", "× bare"], rates, rates[BASELINE]),
    table(["master killed, until", "ms", "× key write"], times, writeMs),
  ].join("\n\n");
}

function update(row: number): string {
  return `update account set balance = balance + 1 where id = ${row}`;
}

function throughMuster(client: ClusterClient, options: CallOptions = {}): Transfer {
  return (row) =>
    client.transact(async (tx) => {
      for (const service of ["orders", "stock"]) await tx.call(service, update(row), options);
    });
}

function bare(pools: readonly SqlPool[]): Transfer {
  const { clock } = systemPorts();
  return async (row) => {
    const gid = branchId(`baseline-baseline-${tailOf(crypto.randomUUID(), 12)}`, 0);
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

async function measureRate(transfer: Transfer, seconds: number): Promise<number> {
  const startedAt = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: CLIENTS }, async (_, row) => {
    for (; performance.now() < startedAt + seconds * 1_000; count++) await transfer(row);
  }));
  return count * 1_000 / (performance.now() - startedAt);
}

/** The worst case: both participants die with the master, so other nodes finish their branches. */
async function measureFailover(
  cluster: DurableCluster,
  pools: readonly SqlPool[],
): Promise<Failover> {
  const master = await cluster.allVote();
  await using client = await cluster.connect(cluster.places.filter((place) => place !== master));
  await measureRate(throughMuster(client), 1);
  await client.kv.put("probe", 0);
  const before = await Promise.all(pools.map(balanceIn));
  const file = `${cluster.directory}/killed-at`;
  await Deno.writeTextFile(file, "");
  await client.call("crash", file, { node: master.name });
  const committed = throughMuster(client, { node: master.name })(0);
  await until(() => Deno.statSync(file).size > 0);
  const killedAt = Number(Deno.readTextFileSync(file));
  const [writeMs = NaN, postgresMs = NaN, mariadbMs = NaN] = await Promise.all([
    client.kv.put("probe", 1),
    ...pools.map((pool, index) => until(async () => await balanceIn(pool) !== before[index])),
  ].map((step) => step.then(() => Date.now() - killedAt)));
  await committed;
  await cluster.kill(master);
  await cluster.start(master);
  return { writeMs, postgresMs, mariadbMs };
}

async function balanceIn(pool: SqlPool): Promise<number | undefined> {
  const connection = await pool.connect();
  const { rows } = await connection.query<{ balance: number }>(
    "select balance from account where id = 0",
  );
  connection.release(false);
  return rows[0]?.balance;
}

async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const giveUpAt = performance.now() + RECOVERY_MS; !await holds(); await delay(3)) {
    if (performance.now() > giveUpAt) throw new Error("The transaction did not commit");
  }
}

function nodeLauncher(resources: Record<string, string>): Pick<Launcher, "start"> {
  return {
    async start({ name, directory: data, port, address }, join) {
      const options = {
        name,
        data,
        port,
        resources,
        clusterip: [join],
        makeMasterOnError: join === address,
      };
      const args = [
        "run",
        "-qA",
        `${import.meta.dirname}/transaction_node.ts`,
        JSON.stringify(options),
      ];
      const child = new Deno.Command(Deno.execPath(), { args, stdout: "piped" }).spawn();
      if ((await child.stdout.getReader().read()).done) throw new Error(`${name} did not start`);
      return {
        pid: child.pid,
        async kill() {
          killProcess(child);
          await child.status;
        },
      };
    },
  };
}

import { cpSync } from "node:fs";
import { type ClusterClient, connect } from "../../../lib/mod.ts";
import { CLIENTS, LIBRARY } from "../../support/clients/language.ts";
import { DatabaseServer } from "../../support/database_server.ts";
import { buildGoProgram } from "../../support/clients/transaction_programs.ts";
import { SCHEMA } from "../bank.ts";
import { Bank } from "../bank/bank_cluster.ts";
import { typeOn, WAIT_MS } from "../support/host_nodes.ts";
import { IsolatedHost } from "../support/isolated_host.ts";
import { DATABASE_HOSTS } from "../support/network_lab.ts";
import type { DatabaseLab } from "../postgres/database_lab.ts";

const COMMANDS = { python: "/usr/bin/python3 transactions.py", go: "./transactions" };
/** Low enough that all workers and nodes together stay within PostgreSQL's `max_connections`. */
const CONCURRENCY = 10;

/**
 * The system under test of `bank_failover.ts`. It deploys the bank's Python and Go services as the
 * application `shop`. They move money between `orders`, a PostgreSQL that Muster replicates on
 * three hosts, and `stock`, a single MariaDB.
 */
export class ReplicatedBank extends Bank implements AsyncDisposable {
  readonly databases: Bank["databases"][number][] = [{
    query: (text) => this.#query(text),
    prepared: async () =>
      (await this.#query("select gid from pg_prepared_xacts")).map(({ gid }) => String(gid)),
  }];
  /** For each member, a client that connects to it, and falls back to the others. */
  readonly clients: ClusterClient[] = [];
  readonly #lab: DatabaseLab;
  readonly #stack = new AsyncDisposableStack();

  constructor(lab: DatabaseLab) {
    super();
    this.#lab = lab;
  }

  /** Starts the cluster and both databases, and lists those in each host's `resources.json`. */
  async create(): Promise<void> {
    const lab = this.#lab;
    const mariadb = this.#stack.use(await DatabaseServer.start("mariadb"));
    this.databases.push(mariadb);
    await mariadb.query(SCHEMA);
    const stock = await mariadb.expose(DATABASE_HOSTS.mariadb);
    await lab.create();
    await this.#psql(SCHEMA);
    await this.#deploy(stock);
    const resources = JSON.stringify({ orders: "env:DATABASE_URL", stock });
    for (const host of lab.hosts) host.write(".", { "resources.json": resources });
    const token = Deno.readTextFileSync(`${lab.laptop.disk}/home/admin.token`).trim();
    for (const host of lab.hosts) {
      const clusterip = [host, ...lab.others(host)].map(({ address }) => address);
      this.client = this.#stack.use(await connect({ clusterip, token }));
      this.clients.push(this.client);
    }
    await lab.startWriters();
  }

  /**
   * Restarts all nodes with these flags. The flags refer to the PostgreSQL that the nodes
   * themselves run, so the nodes must be able to start while it is down.
   */
  async restart(flags: string): Promise<void> {
    const { hosts, nodes, url, writers } = this.#lab;
    const seeds = hosts.map(({ address }) => address).join();
    await nodes.powerOff(...hosts);
    await Promise.all(hosts.map((host) => {
      const node = `env DATABASE_URL='${url}' muster --name ${host.name} --host ${host.address} ` +
        `--data /var/lib/muster --deploys --isolate --clusterip ${seeds} ${flags}`;
      return nodes.powerOn(host, IsolatedHost.unprivileged(node));
    }));
    await writers.progress(hosts);
  }

  /** Deletes the queues, and the rows that the next audit must not find. */
  async clear(): Promise<void> {
    for (const { name } of await this.client.queues()) {
      await this.client.queue(name).delete({ force: true });
    }
    const statements = "delete from ledger; delete from job";
    await this.#psql(statements);
    await this.databases[1]?.query(statements);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  async #deploy(stock: string): Promise<void> {
    const { laptop, hosts } = this.#lab;
    const directory = `${laptop.disk}/home/shop`;
    await buildGoProgram(directory);
    cpSync(`${CLIENTS}python/muster`, `${directory}/muster`, { recursive: true });
    cpSync(`${LIBRARY}transactions.py`, `${directory}/transactions.py`);
    const programs = Object.entries(COMMANDS).map(([name, command]) => [name, {
      command: `sh start ${command}`,
      env: { SERVICE: name },
      concurrency: CONCURRENCY,
      minHealthyMs: 0,
      startTimeoutMs: WAIT_MS,
    }]);
    laptop.write("shop", {
      // Strip the URL's query string, because the Go program appends its own.
      "start": 'ORDERS="${DATABASE_URL%%[?]*}" exec "$@"',
      "services.json": JSON.stringify({
        name: "shop",
        uses: ["db/postgres"],
        secrets: ["DATABASE_URL"],
        env: { MEMBERS: hosts.map(({ address }) => `${address}:8001`).join(" "), STOCK: stock },
        programs: Object.fromEntries(programs),
      }),
    });
    await this.#lab.run("muster deploy shop");
  }

  async #query(text: string): Promise<Record<string, unknown>[]> {
    return JSON.parse(await this.#psql(`select json_agg(found) from (${text}) found`) || "[]");
  }

  /** Runs SQL with plain `psql`. Callers poll, and `muster postgres shell` is much slower. */
  #psql(text: string): Promise<string> {
    const { hosts, url } = this.#lab;
    return typeOn(hosts[0] as IsolatedHost, `psql '${url}' -XAtc "${text}"`);
  }
}

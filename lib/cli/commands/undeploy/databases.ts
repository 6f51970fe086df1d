/** Finds and drops what an application has on the servers of `muster postgres`. */
import { ClusterError, sleep } from "../../../base/core/mod.ts";
import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import type { AppRequest } from "../../../hosting/apps/protocol/mod.ts";
import { findDatabase, POSTGRES_COMMAND_MS } from "../../../hosting/procedures/mod.ts";
import { runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { type Item, usedBy } from "./item.ts";
import { DISCONNECT_CHECK_MS, DISCONNECT_MS, LIST_MS } from "./limits.ts";

/** The JSON that the server's script `links/leftovers.py` prints. */
interface LinkReport {
  /** Whether the application has a login from `postgres link`. */
  readonly isLinked: boolean;
  /** The password that `postgres link` gives it. */
  readonly password: string;
  /** The sessions that have logged in as its role. */
  readonly connections: number;
  /** The application whose databases it shares. */
  readonly partner: string | null;
  /** The other roles that can use its databases. */
  readonly roles: readonly string[];
  /** Its databases and unfinished imports. `isManaged` is false for one created with SQL. */
  readonly databases: readonly { name: string; oid: number; bytes: number; isManaged: boolean }[];
  /** The names of all databases on the server. */
  readonly allDatabases: readonly string[];
  /** Those that are not the data of a replicated service. */
  readonly outsideProject: readonly string[];
}

/** One application's login and databases on one server. */
export class Link {
  readonly #session: AppSession;
  readonly #server: string;
  readonly #app: string;

  constructor(session: AppSession, server: string, app: string) {
    this.#session = session;
    this.#server = server;
    this.#app = app;
  }

  /** Asks the server. */
  async report(): Promise<LinkReport> {
    const words = ["links", "leftovers", this.#app];
    return JSON.parse(await this.#run("list its databases", words, LIST_MS));
  }

  /** The login and the databases. If anything else uses one database, all of them are kept. */
  async items(scope: Pick<AppRequest<"link-users">, "alongside"> = {}): Promise<Item[]> {
    const app = this.#app;
    const server = this.#server;
    const { port, replication } = await findDatabase(this.#session, server);
    if (!primaryOf(replication.copies)) throw new ClusterError("UNAVAILABLE", "It has no primary");
    const { isLinked, password, partner, roles, databases } = await this.report();
    if (!isLinked && databases.length === 0) return [];
    const request = { app, port, password, databases: databases.map(({ name }) => name) };
    const users = await this.#session.ask({ op: "link-users", ...request, ...scope });
    const sharers = [...users.login, ...users.databases];
    const shared = usedBy(sharers) ?? usedBy(roles.map((role) => `the role ${role}`));
    const items = databases.map(({ name, oid, bytes, isManaged }): Item => {
      const reason = shared ?? (isManaged ? undefined : "muster postgres did not create it");
      return { kind: "database", name, server, id: oid, bytes, reason };
    });
    if (partner !== null) {
      items.push({ kind: "database", name: partner, server, reason: `it belongs to ${partner}` });
    }
    if (isLinked) items.push({ kind: "login", name: app, server, reason: usedBy(users.login) });
    return items;
  }

  /**
   * Disables the login of an undeployed application. It throws if the login is still in use, for
   * example by a program that has the URL in its source code.
   */
  async disable(): Promise<void> {
    const { clock, signal } = this.#session;
    const giveUpAt = clock.now() + DISCONNECT_MS;
    while ((await this.report()).connections > 0) {
      if (clock.now() >= giveUpAt) {
        throw new ClusterError(
          "FAILED",
          `Something is still connected to ${this.#server} as ${this.#app}: stop it, or ` +
            `disconnect it with muster postgres unlink ${this.#server} ${this.#app}`,
        );
      }
      await sleep(clock, DISCONNECT_CHECK_MS, signal);
    }
    await this.#run(`unlink ${this.#app}`, ["links", "unlink", this.#app]);
  }

  /** Drops a database. The server refuses if it has been replaced, or linked again. */
  async drop({ name, id }: Item): Promise<void> {
    await this.#run(`drop ${name}`, ["loading", "drop", this.#server, name, String(id)]);
  }

  #run(purpose: string, words: string[], timeoutMs = POSTGRES_COMMAND_MS): Promise<string> {
    this.#session.signal.throwIfAborted();
    return runAdmin(this.#session, { app: this.#server, words, purpose, timeoutMs });
  }
}

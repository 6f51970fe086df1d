import {
  type Clock,
  ClusterError,
  type ErrorCode,
  messageOf,
  type Millis,
  onAbort,
  type OpenSqlPool,
  OUTCOME_UNKNOWN,
  Signal,
  sleep,
  type SqlConnection,
  type SqlPool,
} from "../../core/mod.ts";
import type { DatabaseAddress } from "./address.ts";
import { alterTables, prepareSchema } from "./schema.ts";

/** Connections for puts. They can wait for applications' locks, and must not starve heartbeats. */
const PUT_CONNECTIONS = 3;
/** Connections for all other operations. */
const OTHER_CONNECTIONS = 6;
/** Operations that may wait for a connection: one for each consumer that there can be. */
const MAX_WAITING = 10_000;
/** The time between two health checks of the primary. */
const CHECK_MS = 1_000;
/** The silence after which the primary is given up. */
const SILENCE_MS = 5_000;
/** The time to check or upgrade the schema, which includes waiting for other nodes to do so. */
const SETUP_MS = 30_000;
/** Health checks between two attempts to alter a table that is in use. */
const ALTER_CHECKS = 5;
/** How long a failure to connect is reported before the servers are tried again. */
const RECONNECT_MS = 250;

/** The operations that use the connections for puts. */
const ENQUEUES = /^(put|publish|complete)$/;
/** SQLSTATEs of a rolled-back transaction that may succeed when repeated. */
const TRANSIENT = /^(40|53|55P03|57014|23505)/;
/** SQLSTATEs that leave the connection usable, and that waiting does not cure. */
const PERMANENT = /^(0A|2[123]|3F|42|54|P0|XX)\w+$/;

/** What goes with an operation besides its arguments. */
export interface CallOptions {
  /** Job payloads, as JSON. */
  readonly lines?: readonly string[];
  /** The time after which it must not be sent any more. */
  readonly giveUpAt?: Millis;
}

/** Admits a bounded number of operations at once, in order. */
class Slots {
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else if (this.#waiting.length >= MAX_WAITING) {
      throw new ClusterError("OVERLOADED", "too many requests are waiting");
    } else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      if (this.#waiting.length === 0) this.#free++;
      else this.#waiting.shift()?.();
    }
  }
}

/**
 * The connections to whichever server is the primary.
 *
 * Statements are never cancelled: a commit that is cancelled while it waits for a synchronous
 * standby reports success. Nor are slow connections replaced, since their backends would pile up.
 * Instead, all are closed when the server fails its health check.
 */
export class Database {
  /** Its address without credentials. */
  readonly endpoint: string;
  /** A notification arrived. */
  readonly onNotification: Signal<[payload: string]> = new Signal();
  /** The id of its schema, once it is known. Another one is refused from then on. */
  id: string | undefined;
  /** The host of the primary, or why there is none. */
  status: { readonly primary: string } | { readonly error: string } = { error: "not connected" };
  readonly #address: DatabaseAddress;
  readonly #open: OpenSqlPool;
  readonly #clock: Clock;
  readonly #puts = new Slots(PUT_CONNECTIONS);
  readonly #others = new Slots(OTHER_CONNECTIONS);
  readonly #closed = new AbortController();
  readonly #sessions = new Set<Promise<void>>();
  #primary: Promise<SqlPool> | undefined;

  /** Connects on first use. */
  constructor(address: DatabaseAddress, open: OpenSqlPool, clock: Clock) {
    this.endpoint = address.endpoint;
    this.#address = address;
    this.#open = open;
    this.#clock = clock;
  }

  /** Finds the primary and prepares its schema, unless that is done. */
  connect(): Promise<SqlPool> {
    return this.#primary ??= this.#findPrimary();
  }

  /** Executes one operation of `dispatch.sql`, once. */
  async call<Reply>(op: string, fields: object = {}, options: CallOptions = {}): Promise<Reply> {
    const { lines = [], giveUpAt = Infinity } = options;
    let isSent = false;
    try {
      return await (ENQUEUES.test(op) ? this.#puts : this.#others).run(async () => {
        const connection = await (await this.connect()).connect();
        try {
          if (this.#clock.now() >= giveUpAt) throw this.error("UNAVAILABLE", "no answer in time");
          isSent = true;
          const { rows } = await connection.query<{ reply: string }>(
            "select muster.dispatch($1, $2::text::jsonb, $3) as reply",
            [op, JSON.stringify(fields), lines.join("\n")],
          );
          return JSON.parse(rows[0]?.reply as string);
        } finally {
          connection.release(false);
        }
      });
    } catch (thrown) {
      const error = this.#translate(thrown, isSent);
      if (isSent || error.retryable) throw error;
      // Even a refused login can be fixed on the server, and consumers must outlast that.
      throw new ClusterError("UNAVAILABLE", error.message, { details: { ...error.details } });
    }
  }

  /** An error that names the database. */
  error(code: ErrorCode, reason: string, details: object = {}): ClusterError {
    const { endpoint } = this;
    return new ClusterError(code, `PostgreSQL at ${endpoint}: ${reason}`, {
      details: { ...details, endpoint },
    });
  }

  /** Closes all connections, which fails the operations in flight. */
  async close(): Promise<void> {
    this.#closed.abort();
    await Promise.all(this.#sessions);
  }

  async #findPrimary(): Promise<SqlPool> {
    const { servers } = this.#address;
    const found = Promise.withResolvers<SqlPool>();
    const failures: ClusterError[] = [];
    let chosen: string | undefined;
    const fail = async (error: ClusterError): Promise<void> => {
      this.status = { error: error.message };
      found.reject(error);
      (this.#primary = Promise.reject(error)).catch(() => {});
      await sleep(this.#clock, RECONNECT_MS, this.#closed.signal);
      if (!this.#closed.signal.aborted) this.#primary = undefined;
    };
    // All at once, so that a silent server delays nothing.
    for (const { host, url } of servers) {
      const session = this.#runSession(url, (pool) => {
        if (chosen !== undefined) return false;
        this.status = { primary: chosen = host };
        found.resolve(pool);
        return true;
      }).catch((thrown) => {
        const error = this.#translate(thrown, false);
        if (chosen === host) return fail(error);
        if (failures.push(error) < servers.length) return;
        return fail(failures.find(({ retryable }) => !retryable) ?? failures[0] ?? error);
      }).finally(() => this.#sessions.delete(session));
      this.#sessions.add(session);
    }
    return await found.promise;
  }

  /** Offers a server's pool if it is the primary. If that is accepted, runs until it fails. */
  async #runSession(url: string, offer: (pool: SqlPool) => boolean): Promise<void> {
    const { signal } = this.#closed;
    const pool = await this.#open(url, (payload) => this.onNotification.emit(payload));
    const stopListening = onAbort(signal, () => void pool.close());
    const setup = this.#clock.setTimer(SETUP_MS, () => void pool.close());
    try {
      if (signal.aborted) throw new ClusterError("SHUTTING_DOWN", "this node has stopped");
      const monitor = await pool.connect();
      await this.#checkPrimary(monitor);
      const id = await prepareSchema(monitor);
      if (id !== (this.id ??= id)) {
        const reason = "this is not the database that the node started with; restart the node";
        throw new ClusterError("ENGINE_MISMATCH", reason);
      }
      // Some poolers refuse it. Polling then finds the jobs.
      await monitor.query("listen muster").catch(() => {});
      setup.cancel();
      if (!offer(pool)) return;
      for (let checks = 0, isAltered = false;; checks++) {
        if (checks % ALTER_CHECKS === 0) isAltered ||= await this.#ask(monitor, alterTables);
        await sleep(this.#clock, CHECK_MS, signal);
        await this.#checkPrimary(monitor);
      }
    } finally {
      setup.cancel();
      stopListening();
      await pool.close();
    }
  }

  async #checkPrimary(monitor: SqlConnection): Promise<void> {
    const { rows } = await this.#ask(monitor, () => monitor.query("show transaction_read_only"));
    if (rows[0]?.["transaction_read_only"] === "off") return;
    throw new ClusterError("UNAVAILABLE", "no server accepts writes");
  }

  /** Closes the monitor if the server is silent. */
  #ask<T>(monitor: SqlConnection, work: (monitor: SqlConnection) => Promise<T>): Promise<T> {
    const timer = this.#clock.setTimer(SILENCE_MS, () => monitor.release(true));
    return work(monitor).finally(() => timer.cancel());
  }

  #translate(error: unknown, isSent: boolean): ClusterError {
    const doubt = isSent ? OUTCOME_UNKNOWN.details : {};
    if (error instanceof ClusterError) {
      const isNamed = error.details?.["endpoint"] !== undefined;
      return isNamed ? error : this.error(error.code as ErrorCode, error.message, doubt);
    }
    const { code = "", severity, hint, detail = "{}" } = error as Record<
      string,
      string | undefined
    >;
    const message = messageOf(error);
    if (code === "MU000") {
      return new ClusterError(hint as ErrorCode, message, { details: JSON.parse(detail) });
    }
    if (TRANSIENT.test(code)) return this.error("UNAVAILABLE", message);
    if (code === "42501") return this.error("NOT_PERMITTED", message);
    if (PERMANENT.test(code)) {
      return this.error(code.startsWith("22") ? "BAD_REQUEST" : "STORE_FAILED", message);
    }
    // The driver's own messages may quote the URL.
    const reason = severity === undefined ? "the connection failed" : message;
    return this.error("UNAVAILABLE", `${reason} (${code})`, doubt);
  }
}

import {
  type Clock,
  ClusterError,
  type ErrorCode,
  messageOf,
  type Millis,
  onAbort,
  type OpenSqlPool,
  OUTCOME_UNKNOWN,
  Semaphore,
  Signal,
  sleep,
} from "../../../base/core/mod.ts";
import { queueOpsWhere } from "../protocol/mod.ts";
import type { DatabaseAddress } from "./address.ts";
import { type Operation, Session } from "./session.ts";

/** Connections for puts, which must not starve heartbeats. */
const PUT_CONNECTIONS = 3;
/** Connections for all other operations. */
const OTHER_CONNECTIONS = 6;
/** Operations that may wait for a connection: one for each consumer that there can be. */
const MAX_WAITING = 10_000;
/** How long a failure to connect is reported before the servers are tried again. */
const RECONNECT_MS = 250;

/** The operations that use the connections for puts. */
const ENQUEUES = queueOpsWhere(({ enqueues }) => enqueues);
/** SQLSTATEs of a rolled-back transaction that may succeed when repeated. */
const TRANSIENT = /^(40|23505)/;
/** SQLSTATEs that leave the connection usable, and that waiting does not cure. */
const PERMANENT = /^(0A|2[123]|3F|42|54|P0|XX)\w+$/;

/** What goes with an operation besides its arguments. */
export interface CallOptions {
  /** Job payloads, as JSON. */
  readonly lines?: readonly string[];
  /** The time after which it must not be sent any more. */
  readonly giveUpAt?: Millis;
  /** Whether it comes from another member. */
  readonly isRelayed?: boolean;
}

/** Options for {@linkcode Database}. */
export interface DatabaseOptions {
  /** The id of its schema, if that is known already. */
  readonly id?: string | undefined;
  /** Executes an operation by another way while this node has no connection. */
  readonly relay?: (operation: Operation, failure: ClusterError) => Promise<unknown>;
}

/** Executes operations on whichever server is the primary. */
export class Database {
  /** Its address without credentials. */
  readonly endpoint: string;
  /** A notification arrived. */
  readonly onNotification: Signal<[payload: string]> = new Signal();
  readonly #relay: DatabaseOptions["relay"];
  readonly #address: DatabaseAddress;
  readonly #open: OpenSqlPool;
  readonly #clock: Clock;
  readonly #puts = new Semaphore(PUT_CONNECTIONS);
  readonly #others = new Semaphore(OTHER_CONNECTIONS);
  readonly #closed = new AbortController();
  readonly #pending = new Set<Promise<void>>();
  #id: string | undefined;
  #connecting: Promise<void> | undefined;
  #primary: { readonly host: string; readonly session: Session } | undefined;
  /** Why the last connection, or attempt to connect, failed. */
  #failure: ClusterError | undefined;

  /** Connects on first use. */
  constructor(
    address: DatabaseAddress,
    open: OpenSqlPool,
    clock: Clock,
    options: DatabaseOptions = {},
  ) {
    this.endpoint = address.endpoint;
    this.#id = options.id;
    this.#relay = options.relay;
    this.#address = address;
    this.#open = open;
    this.#clock = clock;
  }

  /** The id of its schema, once it is known. Another one is refused from then on. */
  get id(): string | undefined {
    return this.#id;
  }

  /** The host of the primary, or why there is none. */
  get status(): { readonly primary: string } | { readonly error: string } {
    if (this.#primary !== undefined) return { primary: this.#primary.host };
    return { error: this.#failure?.message ?? "not connected" };
  }

  /** Finds the primary and prepares its schema, unless that is done. */
  connect(): Promise<void> {
    return this.#connecting ??= this.#findPrimary();
  }

  /** Executes one operation of `dispatch.sql`, once. */
  async call<Reply>(op: string, fields: object = {}, options: CallOptions = {}): Promise<Reply> {
    const { lines = [], giveUpAt = Infinity, isRelayed = false } = options;
    const operation = { op, fields, lines, giveUpAt };
    if (this.#primary === undefined) {
      // Once a server has failed, nothing waits for the attempts to reach it again.
      const connecting = this.connect().catch(() => {});
      if (this.#failure === undefined) await connecting;
      // Two members must not wait for each other's slots.
      if (isRelayed && this.#primary === undefined) throw this.#unavailable(this.#failure);
    }
    const slots = ENQUEUES.has(op) ? this.#puts : this.#others;
    if (slots.waiting >= MAX_WAITING) {
      throw new ClusterError("OVERLOADED", "too many requests are waiting");
    }
    return await slots.run(async () => {
      const session = this.#primary?.session;
      if (session === undefined) {
        const failure = this.#unavailable(this.#failure);
        const isOutdated = /^(ENGINE_MISMATCH|NEWER_CLUSTER)$/.test(this.#failure?.code ?? "");
        if (isRelayed || isOutdated || this.#closed.signal.aborted || !this.#relay) throw failure;
        return await this.#relay(operation, failure);
      }
      let isSent = false;
      try {
        return JSON.parse(await session.run(operation, () => isSent = true));
      } catch (thrown) {
        const error = this.#translate(thrown, isSent);
        throw isSent ? error : this.#unavailable(error);
      }
    });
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
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }

  #findPrimary(): Promise<void> {
    const { servers } = this.#address;
    const found = Promise.withResolvers<void>();
    const failures: ClusterError[] = [];
    let chosen: string | undefined;
    const fail = async (error: ClusterError): Promise<void> => {
      this.#primary = undefined;
      found.reject(this.#failure = error);
      (this.#connecting = Promise.reject(error)).catch(() => {});
      await sleep(this.#clock, RECONNECT_MS, this.#closed.signal);
      if (!this.#closed.signal.aborted) this.#connecting = undefined;
    };
    // All at once, so that a silent server delays nothing.
    for (const { host, url } of servers) {
      const running = this.#runSession(url, (session) => {
        if (chosen !== undefined) return false;
        this.#primary = { host: chosen = host, session };
        found.resolve();
        return true;
      }).catch((thrown) => {
        const error = this.#translate(thrown, false);
        if (chosen === host) return fail(error);
        if (failures.push(error) < servers.length) return;
        return fail(failures.find(({ retryable }) => !retryable) ?? failures[0] ?? error);
      });
      this.#track(running);
    }
    return found.promise;
  }

  /** Offers a server's session if it is the primary. If that is accepted, runs until it fails. */
  async #runSession(url: string, offer: (session: Session) => boolean): Promise<void> {
    const { signal } = this.#closed;
    const pool = await this.#open(url, (payload) => this.onNotification.emit(payload));
    const session = new Session(pool, url, this.#clock);
    const stopListening = onAbort(signal, () => void session.close());
    try {
      if (signal.aborted) throw new ClusterError("SHUTTING_DOWN", "this node has stopped");
      const id = await session.open();
      if (id !== (this.#id ??= id)) {
        const reason = "this is not the database that the node started with; restart the node";
        throw new ClusterError("ENGINE_MISMATCH", reason);
      }
      if (offer(session)) await session.watch();
    } finally {
      stopListening();
      // This can take as long as a connection attempt, so the failure is reported first.
      this.#track(session.close());
    }
  }

  #track(work: Promise<void>): void {
    this.#pending.add(work);
    void work.then(() => this.#pending.delete(work));
  }

  /** Even a refused login can be fixed on the server, and consumers must outlast that. */
  #unavailable(error = this.error("UNAVAILABLE", "not connected")): ClusterError {
    if (error.retryable) return error;
    return new ClusterError("UNAVAILABLE", error.message, { details: { ...error.details } });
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
    if (code === "55P03") {
      const reason = "another transaction holds a lock, such as that of a job with the same id";
      return this.error("UNAVAILABLE", reason, { obstacle: "lock" });
    }
    if (TRANSIENT.test(code)) return this.error("UNAVAILABLE", message, { obstacle: "conflict" });
    if (code === "42501") return this.error("NOT_PERMITTED", message);
    if (PERMANENT.test(code)) {
      return this.error(code.startsWith("22") ? "BAD_REQUEST" : "STORE_FAILED", message);
    }
    // The driver's own messages may quote the URL.
    const reason = severity === undefined ? "the connection failed" : message;
    return this.error("UNAVAILABLE", `${reason} (${code})`, doubt);
  }
}

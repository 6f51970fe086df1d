/**
 * Serves Patroni's etcd requests from one application's store, on the master. It commits writes one
 * at a time, expires leases, and answers the long polls of watches.
 */
import {
  ClusterError,
  type JsonObject,
  type Ports,
  setAwakeTimer,
  Signal,
  type Timer,
} from "../../../../base/core/mod.ts";
import type { AgreedTable } from "../../../../cluster/state/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_RETRY_MS } from "../../limits.ts";
import { APP_STORE_QUEUED_WRITES } from "../limits.ts";
import type { AppStore, AppStoreTable, StoreCall, StoreCommand, StoredLease } from "../mod.ts";
import * as operations from "./operations.ts";
import * as requests from "./requests.ts";

/** The replicated table of all stores. `copy` is this node's replica of it. */
export type StoreTable = Pick<
  AgreedTable<AppStoreTable, StoreCommand>,
  "copy" | "read" | "propose"
>;

/**
 * One application's store, for one term of the master.
 *
 * As in etcd, a keep-alive is not written to the log, so a slow disk does not delay it. A lease
 * still never ends early: before each renewal a quorum confirms that this node is still the master,
 * and any later master restarts every lease with its full TTL.
 */
export class OpenStore {
  /** The store's name in the table, which starts with the application's name. */
  readonly #app: string;
  readonly #ports: Pick<Ports, "clock" | "random">;
  readonly #table: StoreTable;
  readonly #closed = new AbortController();
  readonly #onWrite = new Signal();
  /**
   * The timer of each lease, by id. An overdue lease is never renewed, because the write that
   * expires it may still be committed even after it has reported a failure.
   */
  readonly #leases = new Map<number, { readonly timer: Timer; readonly isOverdue: boolean }>();
  /** Settles when the last queued write has ended. The next write waits for it. */
  #lastWrite: Promise<unknown> = Promise.resolve();
  #queuedWrites = 0;

  constructor(app: string, ports: Pick<Ports, "clock" | "random">, table: StoreTable) {
    this.#app = app;
    this.#ports = ports;
    this.#table = table;
  }

  /** Returns etcd's response. If `signal` aborts, a write that is still queued is dropped. */
  async serve(
    { method, request, waitMs = 0 }: StoreCall,
    signal: AbortSignal,
  ): Promise<JsonObject> {
    const { parse } = requests;
    const write = <Request>(
      parsed: Request,
      decide: (store: AppStore, request: Request) => operations.Decision,
    ): Promise<JsonObject> => this.#write((store) => decide(store, parsed), signal);
    switch (method) {
      case "kv/range":
        return operations.range(await this.#read(), parse(requests.RANGE, request));
      case "kv/put":
        return await write(parse(requests.PUT, request), operations.put);
      case "kv/deleterange":
        return await write(parse(requests.DELETE, request), operations.deleteRange);
      case "kv/txn":
        return await write(parse(requests.TXN, request), operations.txn);
      case "lease/grant": {
        const id = 1 + Math.floor(this.#ports.random.next() * (Number.MAX_SAFE_INTEGER - 1));
        const { TTL } = parse(requests.GRANT, request);
        return await this.#write((store) => operations.grant(store, id, Number(TTL)), signal);
      }
      case "lease/keepalive":
        return { result: await this.#keepAlive(Number(parse(requests.KEEP_ALIVE, request).ID)) };
      case "watch":
        return await this.#poll(parse(requests.WATCH, request).create_request, waitMs, signal);
    }
  }

  /** Stops its timers, and fails the requests that wait. */
  close(): void {
    this.#closed.abort(new ClusterError("NOT_MASTER", "This member no longer serves the store"));
    for (const { timer } of this.#leases.values()) timer.cancel();
  }

  /** Returns the store once a quorum has confirmed that it is current. */
  async #read(): Promise<AppStore> {
    await this.#table.read();
    // The read also succeeds on a Raft follower, so it does not prove that this node is still the
    // master. If it is not, the store has been closed by now.
    this.#closed.signal.throwIfAborted();
    this.#syncLeaseTimers();
    return this.#table.copy.of(this.#app);
  }

  async #write(
    decide: (store: AppStore) => operations.Decision,
    signal: AbortSignal,
  ): Promise<JsonObject> {
    if (this.#queuedWrites >= APP_STORE_QUEUED_WRITES) {
      throw new ClusterError(
        "OVERLOADED",
        `${this.#queuedWrites} writes of ${this.#app} are waiting`,
      );
    }
    this.#queuedWrites++;
    const done = this.#lastWrite.then(async () => {
      const store = await this.#read();
      signal.throwIfAborted();
      const { response, change } = decide(store);
      if (change === undefined) return response;
      const { version } = store;
      await this.#table.propose({ type: "appstores-write", app: this.#app, version, change });
      this.#syncLeaseTimers();
      this.#onWrite.emit();
      return response;
    }).finally(() => this.#queuedWrites--);
    this.#lastWrite = done.catch(() => {});
    return await done;
  }

  /**
   * Returns a watch's events. If the store has no new revision, it first waits up to `waitMs` for
   * one.
   */
  async #poll(watch: requests.Watch, waitMs: number, signal: AbortSignal): Promise<JsonObject> {
    if (waitMs > 0 && this.#table.copy.of(this.#app).revision < Number(watch.start_revision)) {
      await nextEvent(this.#ports.clock, this.#onWrite, waitMs, signal, this.#closed.signal);
    }
    return operations.replay(await this.#read(), watch);
  }

  async #keepAlive(id: number): Promise<JsonObject> {
    const { leases, revision } = await this.#read();
    const lease = leases.find((each) => each.id === id);
    // etcd reports an expired lease by a response without a TTL.
    if (lease === undefined) return operations.responseAt(revision, { ID: id });
    if (this.#leases.get(id)?.isOverdue !== false) {
      throw new ClusterError("UNAVAILABLE", `Lease ${id} is expiring`);
    }
    this.#renew(lease);
    return operations.responseAt(revision, { ID: id, TTL: lease.ttlSeconds });
  }

  /** Starts the timers of new leases, and stops those of ended ones. */
  #syncLeaseTimers(): void {
    const { leases } = this.#table.copy.of(this.#app);
    for (const [id, { timer }] of this.#leases) {
      if (leases.some((lease) => lease.id === id)) continue;
      timer.cancel();
      this.#leases.delete(id);
    }
    for (const lease of leases) if (!this.#leases.has(lease.id)) this.#renew(lease);
  }

  #renew({ id, ttlSeconds }: StoredLease): void {
    this.#leases.get(id)?.timer.cancel();
    if (this.#closed.signal.aborted) return;
    const timer = setAwakeTimer(this.#ports.clock, 1_000 * ttlSeconds, () => {
      this.#leases.set(id, { timer, isOverdue: true });
      this.#expire(id);
    });
    this.#leases.set(id, { timer, isOverdue: false });
  }

  /** Deletes a lease and its keys, and retries until that is committed or the store closes. */
  #expire(id: number): void {
    const { signal } = this.#closed;
    this.#write((store) => operations.expire(store, id), signal).catch(() => {
      if (signal.aborted) return;
      const timer = this.#ports.clock.setTimer(DEPLOY_RETRY_MS, () => this.#expire(id));
      this.#leases.set(id, { timer, isOverdue: true });
    });
  }
}

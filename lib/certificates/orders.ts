import { type Clock, ClusterError, messageOf } from "../core/mod.ts";
import type { Challenge } from "../web/mod.ts";
import { ACCOUNT_CONTEXT, type CertificateStore } from "./certificate_store.ts";
import type { HostRow } from "./certificate_table.ts";
import { CERTIFIED_NAMES, ORDER_MS } from "./limits.ts";
import { begun, dueAt, dueHosts, failed, forgotten, renewed, rowOf } from "./schedule.ts";
import type { Acme, CertificateUsers, CertificateView, Order } from "./types.ts";

/** What {@linkcode Orders} works with. */
export interface OrderParts extends Pick<CertificateUsers, "wanted"> {
  readonly clock: Clock;
  readonly store: CertificateStore;
  loadAcme(): Promise<Acme>;
  /** Gives the members a challenge. Says which cannot answer it, and throws if none can. */
  publish(host: string, challenge?: Challenge): Promise<string[]>;
}

/** The master's orders, one at a time. */
export class Orders {
  readonly #parts: OrderParts;
  /** Why names that are due were not ordered. The CA was not asked, so there is no back-off. */
  #obstacles = new Map<string, string>();
  #ordering: string | undefined;

  constructor(parts: OrderParts) {
    this.#parts = parts;
  }

  /** Orders the first name that is due and can be ordered. `signal` ends with the leadership. */
  async step(signal: AbortSignal): Promise<void> {
    const { clock, store, wanted } = this.#parts;
    if (store.obstacle !== undefined) return;
    const obstacles = new Map<string, string>();
    const fault = await this.#upkeep().catch(messageOf);
    for (const host of dueHosts(store.copy.rows, wanted(), clock.wallTime())) {
      const obstacle = fault ?? await this.#order(host, signal).catch(messageOf);
      if (obstacle === undefined || signal.aborted) break;
      obstacles.set(host, obstacle);
    }
    this.#obstacles = obstacles;
  }

  /** Every name that is wanted or stored. */
  views(): CertificateView[] {
    const { clock, store: { copy: { rows }, obstacle } } = this.#parts;
    const [wanted, now] = [this.#parts.wanted(), clock.wallTime()];
    return [...new Set([...wanted.keys(), ...rows.keys()])].sort().map((host) => {
      const row = rowOf(rows, host);
      const expiresAt = row.certificate?.notAfter ?? null;
      const isOrdering = host === this.#ordering;
      const lost = row.claim !== undefined && !isOrdering ? "The last order was interrupted" : null;
      return {
        host,
        apps: wanted.get(host) ?? [],
        state: expiresAt === null ? "missing" : expiresAt > now ? "valid" : "expired",
        expiresAt,
        nextOrderAt: wanted.has(host) && !obstacle
          ? Math.max(Math.floor(now), dueAt(row, now))
          : null,
        isOrdering,
        attempts: row.attempts,
        problem: wanted.has(host)
          ? obstacle ?? this.#obstacles.get(host) ?? lost ?? row.error ?? null
          : null,
      };
    });
  }

  async #upkeep(): Promise<undefined> {
    const { clock, store, wanted } = this.#parts;
    await store.rotate();
    const unused = () => forgotten(store.copy.rows, wanted(), clock.wallTime());
    if (unused().length > 0) await store.change(() => ({ drop: unused() }));
  }

  async #order(host: string, signal: AbortSignal): Promise<undefined> {
    const { clock, store, loadAcme, publish } = this.#parts;
    const checkRoom = () => {
      if (store.copy.rows.has(host) || store.copy.rows.size < CERTIFIED_NAMES) return;
      throw new Error(`A cluster can have certificates for ${CERTIFIED_NAMES} names`);
    };
    checkRoom();
    await publish(host);
    const acme = await loadAcme();
    this.#obstacles.delete(host);
    this.#ordering = host;
    try {
      let accountKey = "";
      const claimed = await store.change(({ account, rows, revision }) => {
        const [row, now] = [rowOf(rows, host), clock.wallTime()];
        if (account === undefined || dueAt(row, now) > now || signal.aborted) return undefined;
        checkRoom();
        accountKey = store.open(account.sealed, ACCOUNT_CONTEXT) ?? acme.createKey();
        const sealed = store.seal(accountKey, ACCOUNT_CONTEXT);
        return { account: { ...account, sealed }, put: [begun(row, revision, now)] as const };
      });
      if (claimed === undefined) return;
      const update = await this.#attempt(acme, {
        ...claimed.account.settings,
        host,
        accountKey,
        signal,
      });
      await store.change(({ rows }) => {
        const row = rowOf(rows, host);
        return row.claim === claimed.put[0].claim ? { put: [update(row)] } : undefined;
      });
    } finally {
      this.#ordering = undefined;
    }
  }

  /** Asks the CA, and returns how its answer changes the row. */
  async #attempt(acme: Acme, order: Omit<Order, "publish">): Promise<(row: HostRow) => HostRow> {
    const { clock, store, publish } = this.#parts;
    const late = new AbortController();
    const timer = clock.setTimer(
      ORDER_MS,
      () => late.abort(new Error(`The CA did not finish the order in ${ORDER_MS / 1_000} s`)),
    );
    let gaps: string[] = [];
    try {
      const { key, ...issued } = await acme.order({
        ...order,
        signal: AbortSignal.any([order.signal, late.signal]),
        publish: async (challenge) => void (gaps = await publish(order.host, challenge)),
      });
      if (issued.notAfter <= clock.wallTime()) {
        throw new Error("The new certificate has already expired: check the master's clock");
      }
      return (row) =>
        renewed(row, { ...issued, sealed: store.seal(key, row.host) }, clock.wallTime());
    } catch (error) {
      const retryAfterMs = Number(ClusterError.from(error).details?.["retryAfterMs"] ?? 0);
      return (row) =>
        failed(row, [messageOf(error), ...gaps].join("; "), retryAfterMs, clock.wallTime());
    } finally {
      timer.cancel();
    }
  }
}

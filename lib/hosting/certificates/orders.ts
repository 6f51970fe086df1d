import { type Clock, ClusterError, messageOf, type Millis } from "../../base/core/mod.ts";
import { heldError } from "../../cluster/state/mod.ts";
import type { Challenge } from "../web/mod.ts";
import { ACCOUNT_CONTEXT, type CertificateStore } from "./certificate_store.ts";
import type { HostRow } from "./certificate_table.ts";
import { ACME_LOAD_MS, ORDER_MS, RENEWAL_CHECK_RETRY_MS } from "./limits.ts";
import {
  begun,
  dueAt,
  dueHosts,
  expiredOnArrival,
  failed,
  forgotten,
  informed,
  isResumable,
  needsRenewalInfo,
  renewed,
  rowOf,
} from "./schedule.ts";
import type {
  Acme,
  CertificateUsers,
  CertificateView,
  Order,
  RenewalInfo,
  RenewalQuery,
  Setback,
} from "./types.ts";
import { CERTIFICATE_OBSTACLES } from "./obstacles.ts";

type Update = (row: HostRow) => HostRow;

/** What {@linkcode Orders} works with. */
export interface OrderParts extends Pick<CertificateUsers, "wanted"> {
  readonly clock: Clock;
  readonly store: CertificateStore;
  /** Whether the cluster is held, and so must not contact the CA. */
  isHeld?(): boolean;
  /** Raises the election timeout before this process blocks for about `stallMs`. */
  expectStall(stallMs: Millis): Promise<void> | undefined;
  loadAcme(): Promise<Acme>;
  askRenewal(query: RenewalQuery): Promise<RenewalInfo>;
  /** Gives the members a challenge. Says which cannot answer it, and throws if none can. */
  publish(host: string, challenge?: Challenge): Promise<string[]>;
}

/** The master's orders, one at a time. */
export class Orders {
  readonly #parts: OrderParts;
  /** Why names that are due were not ordered. The CA was not asked, so there is no back-off. */
  #obstacles = new Map<string, string>();
  #ordering: string | undefined;
  #isFirstLoad = true;

  constructor(parts: OrderParts) {
    this.#parts = parts;
  }

  /** Orders the first name that is due and can be ordered. `signal` ends with the leadership. */
  async step(signal: AbortSignal): Promise<void> {
    const { clock, store, wanted } = this.#parts;
    if (store.obstacle !== undefined) return;
    const obstacles = new Map<string, string>();
    const fault = await this.#upkeep().catch(messageOf);
    const due = dueHosts(store.copy.rows, wanted(), clock.wallTime());
    if (this.#parts.isHeld?.()) {
      const { message } = heldError("No certificate is ordered");
      this.#obstacles = new Map(due.map((host) => [host, message]));
      return;
    }
    for (const host of due) {
      const obstacle = fault ?? await this.#order(host, signal).catch(messageOf);
      if (obstacle === undefined || signal.aborted) break;
      obstacles.set(host, obstacle);
    }
    this.#obstacles = obstacles;
    // Without renewal information, a certificate is still renewed in time.
    if (!signal.aborted) await this.#checkRenewal(signal).catch(() => {});
  }

  /** Every name that is wanted or stored. */
  views(): CertificateView[] {
    const { clock, store: { copy: { rows }, obstacle } } = this.#parts;
    const [wanted, now] = [this.#parts.wanted(), clock.wallTime()];
    return [...new Set([...wanted.keys(), ...rows.keys()])].sort().map((host) => {
      const row = rowOf(rows, host);
      const expiresAt = row.certificate?.notAfter ?? null;
      const isOrdering = host === this.#ordering;
      const isLost = row.claim !== undefined && !isOrdering && !isResumable(row);
      const lost = isLost ? "The order was interrupted repeatedly" : null;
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
          ? (obstacle && CERTIFICATE_OBSTACLES[obstacle]) ?? this.#obstacles.get(host) ?? lost ??
            row.error ?? null
          : null,
      };
    });
  }

  async #upkeep(): Promise<undefined> {
    const { clock, store, wanted } = this.#parts;
    await store.rotate();
    const unused = () => forgotten(store.copy.rows, wanted(), clock.wallTime(), store.capacity());
    if (unused().length > 0) await store.change(() => ({ drop: unused() }));
  }

  /** Asks the CA when to renew one certificate, if that is due for any. */
  async #checkRenewal(signal: AbortSignal): Promise<void> {
    const { clock, store, wanted, askRenewal } = this.#parts;
    const { account, rows } = store.copy;
    const due = [...wanted().keys()].map((host) => rowOf(rows, host))
      .find((row) => needsRenewalInfo(row, clock.wallTime()));
    if (account === undefined || due?.certificate === undefined) return;
    const { chain } = due.certificate;
    const record = (info: RenewalInfo) =>
      store.change(({ rows }) => {
        const row = rowOf(rows, due.host);
        if (row.certificate?.chain !== chain) return undefined;
        const certificate = informed(row.certificate, info, clock.wallTime());
        return { put: [{ ...row, certificate }] };
      });
    // The pause comes first, so that a master that cannot write does not ask every second.
    await record({ retryAfterMs: RENEWAL_CHECK_RETRY_MS });
    await record(await askRenewal({ ...account.settings, chain, signal }));
  }

  async #order(host: string, signal: AbortSignal): Promise<undefined> {
    const { clock, store, publish } = this.#parts;
    const checkRoom = () => {
      if (store.copy.rows.has(host) || store.copy.rows.size < store.capacity()) return;
      throw new Error(`A cluster can have certificates for ${store.capacity()} names`);
    };
    checkRoom();
    await publish(host);
    const acme = await this.#loadAcme();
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
      const [{ claim, order, certificate }] = claimed.put;
      const commit = (update: Update) =>
        store.change(({ rows }) => {
          const row = rowOf(rows, host);
          return row.claim === claim ? { put: [update(row)] } : undefined;
        });
      // An order whose key cannot be decrypted is placed again.
      const key = store.open(order?.sealed, host);
      const update = await this.#attempt(acme, {
        ...claimed.account.settings,
        host,
        accountKey,
        signal,
        placed: order && key ? { url: order.url, key } : undefined,
        replaces: certificate?.isStale ? undefined : certificate?.chain,
        async save({ url, key }): Promise<void> {
          const order = { url, sealed: store.seal(key, host), placedAt: clock.wallTime() };
          const saved = await commit((row) => ({ ...row, order }));
          if (saved === undefined) throw new Error("Another attempt has begun");
        },
      });
      if (update !== undefined) await commit(update);
    } finally {
      this.#ordering = undefined;
    }
  }

  /** The first load of the library can block the event loop for a whole election timeout. */
  async #loadAcme(): Promise<Acme> {
    if (this.#isFirstLoad) await this.#parts.expectStall(ACME_LOAD_MS);
    this.#isFirstLoad = false;
    return await this.#parts.loadAcme();
  }

  /** Asks the CA, and returns how its answer changes the row. An interruption changes nothing. */
  async #attempt(acme: Acme, order: Omit<Order, "publish">): Promise<Update | undefined> {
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
        return (row) => expiredOnArrival(row, issued.notAfter, clock.wallTime());
      }
      return (row) =>
        renewed(row, { ...issued, sealed: store.seal(key, row.host) }, clock.wallTime());
    } catch (error) {
      if (order.signal.aborted) return undefined;
      const setback: Setback = ClusterError.from(error).details ?? {};
      return (row) =>
        failed(row, [messageOf(error), ...gaps].join("; "), setback, clock.wallTime());
    } finally {
      timer.cancel();
    }
  }
}

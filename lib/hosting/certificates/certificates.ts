import type { Leadership } from "../../cluster/consensus/mod.ts";
import { ClusterError, type Metric, type NodeId, sleep } from "../../base/core/mod.ts";
import type { Send } from "../../base/core/shapes/mod.ts";
import {
  MasterRole,
  type NodeContext,
  type Part,
  type SystemServices,
} from "../../base/part/mod.ts";
import type { MemberCalls, ServedCall } from "../../base/rpc/mod.ts";
import type { SealRecord, VoterKeys } from "../../cluster/security/mod.ts";
import type { ClusterVersion, Hold, SharedState } from "../../cluster/state/mod.ts";
import type { Certify, Challenge } from "../web/mod.ts";
import { CertificateStore } from "./certificate_store.ts";
import {
  CERTIFICATE_TABLE,
  type CertificatesWrite,
  type CertificateTable,
} from "./certificate_table.ts";
import {
  CERTIFICATE_BATCH,
  CERTIFIED_NAMES,
  CERTS_CALL_MS,
  CERTS_CHECK_MS,
  CERTS_REQUEST_MS,
} from "./limits.ts";
import { LocalRoutes } from "./local_routes.ts";
import { Orders } from "./orders.ts";
import {
  CERT_KEYS_SERVICE,
  CERTS_MASTER_SERVICE,
  CERTS_SERVICE,
  type CertsRequest,
  CHALLENGE_SERVICE,
  type Handed,
  type Held,
} from "./requests.ts";
import type {
  AppCertificates,
  CaSettings,
  CertificatesView,
  CertificateUsers,
  CertificateView,
} from "./types.ts";
import type { CertificateObstacle } from "./obstacles.ts";
import { weeklyLimitWarnings } from "./weekly_limit.ts";

/** The parts that certificates depend on. */
export interface CertificatesParts {
  /** Leader election and replication. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** The cluster version. */
  readonly version: ClusterVersion;
  /** Whether the cluster is held after a restore. */
  readonly hold: Hold;
  /** Calls to specific members. */
  readonly rpc: { readonly client: MemberCalls };
}

/** The part of a secured member that orders, stores and hands out certificates for HTTPS. */
export class Certificates implements Part, AppCertificates {
  /** The part's name. */
  readonly name = "certificates";
  /** Only the last returns keys, and no client or program can call it. */
  readonly services: SystemServices = {
    ...CERTS_SERVICE.offer((request, call: ServedCall) => this.#relay(request, call)),
    ...CERTS_MASTER_SERVICE.offer((request, { from }: ServedCall) =>
      this.#serve(request, String(from))
    ),
    ...CHALLENGE_SERVICE.offer(({ host, challenge }) => this.#routes.answer(host, challenge)),
    ...CERT_KEYS_SERVICE.offer(({ held }, { from }: ServedCall) =>
      this.#handOut(String(from), held)
    ),
  };
  /** See {@linkcode AppCertificates.certify}. */
  readonly certify: Certify = (route) => this.#routes.add(route);
  readonly #node: NodeContext;
  readonly #keys: VoterKeys;
  readonly #below: CertificatesParts;
  readonly #users: CertificateUsers;
  readonly #store: CertificateStore;
  readonly #orders: Orders;
  readonly #routes = new LocalRoutes((held) => this.#fetch(held));
  readonly #over = new AbortController();
  /** Its work is to take the next step of the orders. */
  readonly #master: MasterRole<() => Promise<void>>;

  /** Stores and sends nothing until certificates are used. */
  constructor(
    node: NodeContext,
    keys: VoterKeys,
    below: CertificatesParts,
    users: CertificateUsers,
  ) {
    const { clock } = node.ports;
    const table = below.state.table<CertificateTable, CertificatesWrite>(CERTIFICATE_TABLE);
    this.#node = node;
    this.#keys = keys;
    this.#below = below;
    this.#users = users;
    const capacity = () =>
      below.state.log && below.version.known >= 9 ? CERTIFIED_NAMES : CERTIFICATE_BATCH;
    this.#store = new CertificateStore(clock, table, keys, capacity);
    this.#orders = new Orders({
      clock,
      store: this.#store,
      wanted: () => users.wanted(),
      isHeld: () => below.hold.isHeld,
      expectStall: (stallMs) => below.consensus.expectStall?.(stallMs),
      loadAcme: async () => await (await import("./acme_order.ts")).loadAcme(clock),
      askRenewal: async (query) => (await import("./renewal_info.ts")).askRenewal(clock, query),
      publish: (host, challenge) => this.#publish(host, challenge),
    });
    this.#master = new MasterRole(
      below.consensus,
      (over) => () => this.#orders.step(over),
      () => new Error(`The master ${this.#over.signal.aborted ? "was stopped" : "changed"}`),
    );
  }

  /** @internal On the master: direct access, which only backups have. */
  get store(): Pick<CertificateStore, "export" | "import"> {
    return this.#store;
  }

  /** The keys that every voter must fetch. */
  keysInUse(): readonly SealRecord[] {
    const { account } = this.#store.copy;
    return account === undefined ? [] : [account.key];
  }

  /** Starts the background tasks. */
  joined(): void {
    void this.#run(this.#over.signal);
    void this.#routes.run(this.#node.ports.clock, this.#over.signal);
  }

  /** Stops them. */
  stop(): void {
    this.#over.abort();
    this.#master.stop();
  }

  /** See {@linkcode AppCertificates.awaitedHosts}. */
  awaitedHosts(): string[] {
    return this.#routes.awaitedHosts();
  }

  /** See {@linkcode AppCertificates.obstacle}. */
  obstacle(): CertificateObstacle | undefined {
    return this.#store.obstacle;
  }

  /** See {@linkcode AppCertificates.limitWarnings}. */
  limitWarnings(hosts: readonly string[], others: readonly string[]): string[] {
    if (hosts.length === 0) return [];
    const all = [...others, ...this.#users.wanted().keys()];
    return weeklyLimitWarnings(this.#store.copy, hosts, all, this.#node.ports.clock.wallTime());
  }

  /** See {@linkcode AppCertificates.views}. */
  views(): CertificateView[] {
    return this.#orders.views();
  }

  /** See {@linkcode AppCertificates.capacity}. */
  capacity(): number {
    return this.#store.capacity();
  }

  /** See {@linkcode AppCertificates.has}. */
  has(host: string): boolean {
    return this.#store.copy.rows.get(host)?.certificate !== undefined;
  }

  /** See {@linkcode AppCertificates.delete}. */
  async delete(hosts: readonly string[]): Promise<void> {
    if (hosts.length > 0) await this.#store.change(() => ({ drop: hosts }));
  }

  /** Only the master reports certificates, which belong to no one member. */
  *metrics(): Iterable<Metric> {
    if (!this.#below.consensus.isLeading) return;
    for (const { host, apps, expiresAt, problem } of this.#orders.views()) {
      if (apps.length === 0) continue;
      yield ["muster_https_order_failing", Number(problem !== null), { host }];
      if (expiresAt === null) continue;
      yield ["muster_https_expiry_timestamp_seconds", expiresAt / 1_000, { host }];
    }
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { account } = this.#store.copy;
      if (account !== undefined) {
        this.#keys.forget(account.retired);
        if (this.#master.isDue) await this.#master.begin().catch(() => {});
        if (this.#below.consensus.isLeading) await this.#master.current?.();
      }
      await sleep(this.#node.ports.clock, CERTS_CHECK_MS, signal);
    }
  }

  #relay(request: CertsRequest, { signal }: ServedCall): Promise<CertificatesView> {
    const { leaderCalls } = this.#below.state;
    return CERTS_MASTER_SERVICE.call(
      request,
      (service, body) => leaderCalls.call(service, body, CERTS_REQUEST_MS, signal, true),
    );
  }

  async #serve(request: CertsRequest, from: NodeId): Promise<CertificatesView> {
    await this.#keys.refresh();
    if (!this.#keys.mayVote(from)) {
      throw new ClusterError("FORBIDDEN", "Ask a member that may vote");
    }
    let warning: string | undefined;
    if (request.op === "setup") {
      const { reset = false } = request;
      warning = await this.#checkCa(request);
      await this.#store.setup(request, reset);
    }
    const settings = this.#store.copy.account?.settings;
    return {
      account: settings ? { email: settings.email, directory: settings.directory } : null,
      certificates: this.#orders.views(),
      ...warning && { warning },
    };
  }

  /** Checks the given ACME directory, or else the stored one. Returns a warning, if any. */
  async #checkCa(given: Partial<CaSettings>): Promise<string | undefined> {
    const settings = given.directory === undefined ? this.#store.copy.account?.settings : given;
    const directory = settings?.directory;
    if (directory === undefined) return undefined;
    const { checkDirectory } = await import("./directory_check.ts");
    const { signal } = this.#over;
    return await checkDirectory(this.#node.ports.clock, { ...settings, directory, signal });
  }

  /** A member that cannot answer stops no order, since the name may not point to it. */
  async #publish(host: string, challenge?: Challenge): Promise<string[]> {
    const members = this.#users.members().filter((id) => this.#users.allowed(id).has(host));
    const replies = await Promise.all(
      members.map((id) =>
        id === this.#node.id
          ? this.#routes.answer(host, challenge)
          : CHALLENGE_SERVICE.call({ host, ...challenge && { challenge } }, this.#sendTo(id))
            .catch(() => "silent")
      ),
    );
    const gaps = members.flatMap((id, index) => {
      const name = this.#below.consensus.nameOf(id);
      if (replies[index] === "unbound") return `${name} cannot listen on port 80 (see its log)`;
      return replies[index] === "silent" ? `${name} is unreachable` : [];
    });
    if (replies.includes("ready")) return gaps;
    throw new Error(
      `No member can answer the CA: ${gaps.join("; ") || "the program is not running"}`,
    );
  }

  /**
   * Fetches newer certificates from any member that can decrypt them, so it needs no quorum. For a
   * missing certificate the master is asked first, as a new or restarted member may be behind.
   */
  async #fetch(held: Held[]): Promise<readonly Handed[] | undefined> {
    const { id } = this.#node;
    const { leader = id, view } = this.#below.consensus;
    const first = held.some(({ issuedAt }) => issuedAt === 0) ? [leader, id] : [id, leader];
    for (const holder of new Set([...first, ...this.#keys.others, ...view.voters])) {
      try {
        return holder === id
          ? this.#handOut(id, held)
          : await CERT_KEYS_SERVICE.call({ held }, this.#sendTo(holder));
      } catch {
        continue;
      }
    }
    return undefined;
  }

  #handOut(node: NodeId, held: readonly Held[]): Handed[] {
    const { account, rows } = this.#store.copy;
    const { hasCopyHere, isLeading } = this.#below.consensus;
    if (isLeading && held.every(({ host }) => !rows.get(host)?.certificate)) return [];
    const isDoubtful = this.#keys.isCompromised && node !== this.#node.id;
    if (!hasCopyHere || account === undefined || !this.#keys.has(account.key) || isDoubtful) {
      throw new ClusterError("UNAVAILABLE", "This member cannot hand out certificates now");
    }
    const allowed = this.#users.allowed(node);
    return held.flatMap(({ host, issuedAt }) => {
      const stored = rows.get(host)?.certificate;
      if (stored === undefined || stored.issuedAt <= issuedAt || !allowed.has(host)) return [];
      const key = this.#store.open(stored.sealed, host);
      return key === undefined ? [] : { host, issuedAt: stored.issuedAt, cert: stored.chain, key };
    });
  }

  #sendTo(node: NodeId): Send {
    const { signal } = this.#over;
    return (service, body) =>
      this.#below.rpc.client.call(node, { service, body, timeoutMs: CERTS_CALL_MS, signal });
  }
}

import type { EtcdClient } from "../../../base/etcd_protocol/mod.ts";
import {
  type Clock,
  ClusterError,
  isInteger,
  type JsonObject,
  type Millis,
  type Random,
  randomId,
  retry,
} from "../../../base/core/mod.ts";
import {
  type AskOptions,
  CallerDeadline,
  Doubt,
  type GetRequest,
  type ListRequest,
  sendInDoubt,
  type StateEngine,
  type WatchOutcome,
  type WatchRequest,
} from "../../../cluster/state/access/mod.ts";
import {
  bad,
  checkKey,
  type Command,
  CommandError,
  type CommandResult,
  type GetResult,
  leaseNotFound,
  leasesOf,
  type ListResult,
  type LockAcquire,
  lockOf,
  type Outcome,
  type OutcomeOf,
  type OwnedLease,
  PROTOCOL_1_TABLES,
  type ReadOutcome,
  refusalOf,
  type TableKind,
} from "../../../cluster/state/store/mod.ts";
import { KeyCommands } from "./commands.ts";
import { isCompacted } from "./errors.ts";
import { KeyNames } from "./key_names.ts";
import { KeyTable } from "./key_table.ts";
import { EtcdLeases } from "./leases.ts";
import { LeaseOwners } from "./lease_owners.ts";
import { RETRY_MS, START_MS } from "./limits.ts";
import { EtcdLocks, forgotten } from "./locks.ts";
import { OwnedPrefix } from "./owned_prefix.ts";
import { KeyReads } from "./reads.ts";
import type { PlannedCommand } from "./plans.ts";
import { EtcdRequests } from "./requests.ts";
import { SentCommands } from "./sent_commands.ts";
import { type Sending, StampedRequests } from "./stamped_requests.ts";
import type { StampId } from "./stamps.ts";
import { LeaderKey, type LeaderKeyOptions } from "./leader_key.ts";
import { TableCopy } from "./table_copy.ts";
import { WatchStream } from "./watch_stream.ts";
import { EtcdWatches } from "./watches.ts";
import { etcdTransactions } from "./transaction_store.ts";
import type { TransactionBackend } from "../../transactions/mod.ts";

/** Options of an `EtcdEngine`. */
export interface EtcdEngineOptions {
  /** The etcd client. */
  readonly client: EtcdClient;
  /** The clock that times lease renewals. */
  readonly clock: Clock;
  /** Draws the ids of leases. */
  readonly random: Random;
  /** The prefix of all keys, such as `/muster/`; `""` if this cluster owns all of etcd. */
  readonly prefix: string;
  /** Called once if etcd was replaced or has lost writes. The node must then stop. */
  readonly onFailed?: (error: ClusterError) => void;
}

/** The `StateEngine` of the etcd backend. */
export class EtcdEngine implements StateEngine {
  readonly clock: Clock;
  readonly #random: Random;
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #prefix: OwnedPrefix;
  readonly #leases: EtcdLeases;
  readonly #stream: WatchStream;
  readonly #watches: EtcdWatches;
  readonly #reads: KeyReads;
  readonly #stamped: StampedRequests;
  readonly #commands: KeyCommands;
  readonly #locks: EtcdLocks;
  readonly #owners: LeaseOwners;
  readonly #sent: SentCommands;

  /** Does not contact etcd yet. */
  constructor({ client, clock, random, prefix, onFailed = () => {} }: EtcdEngineOptions) {
    this.clock = clock;
    this.#random = random;
    this.#names = new KeyNames(prefix);
    this.#requests = new EtcdRequests(client, clock, onFailed);
    this.#prefix = new OwnedPrefix(this.#names, this.#requests);
    this.#leases = new EtcdLeases(this.#requests, clock, random);
    this.#stream = new WatchStream(this.#requests, clock);
    this.#watches = new EtcdWatches(this.#names, this.#requests, clock, this.#stream);
    this.#reads = new KeyReads(this.#names, this.#requests, this.#watches);
    this.#stamped = new StampedRequests(this.#names, this.#requests, this.#leases, clock);
    this.#commands = new KeyCommands(this.#names, this.#requests, this.#stamped);
    this.#locks = new EtcdLocks(this.#names, this.#requests, this.#stamped, this.#watches, clock);
    this.#owners = new LeaseOwners(this.#names, this.#requests);
    this.#sent = new SentCommands(this.#requests, this.#leases, clock, prefix);
  }

  /** Identifies the store to other members: etcd's cluster id and the prefix. Set by `start`. */
  get id(): string | undefined {
    const { cluster } = this.#requests;
    return cluster === undefined ? undefined : cluster + this.#names.prefix;
  }

  /**
   * Waits until etcd responds, and returns the cluster that owns the prefix, if any.
   *
   * @throws {ClusterError} `NO_QUORUM` with each endpoint's error, or `NOT_PERMITTED`.
   */
  async start(): Promise<string | undefined> {
    const { clock } = this;
    const giveUpAt = clock.now() + START_MS;
    const ask = () =>
      this.#prefix.owner(new CallerDeadline(clock, { timeoutMs: giveUpAt - clock.now() }));
    return await retry(clock, ask, {
      pauseMs: RETRY_MS,
      deadline: giveUpAt,
      shouldRetry: (error) => error instanceof ClusterError && error.retryable,
    });
  }

  /** Claims the prefix for `cluster`. Throws `OTHER_CLUSTER` if another cluster owns it. */
  async claim(cluster: string, options: AskOptions = {}): Promise<void> {
    await this.#prefix.claim(cluster, new CallerDeadline(this.clock, options));
  }

  /** The names of the extension tables stored in etcd. */
  async tables(options: AskOptions = {}): Promise<string[]> {
    return await this.#prefix.tables(new CallerDeadline(this.clock, options));
  }

  /** Creates this node's leader election, without starting it. */
  leaderKey(options: LeaderKeyOptions): LeaderKey {
    return new LeaderKey(this, this.#aside(), options);
  }

  /** A local copy of an extension table that is not stored as keys. See also `applyTo`. */
  copyOf(kind: TableKind): TableCopy {
    const draw = () => randomId(this.#random);
    return new TableCopy(kind, { ...this.#aside(), clock: this.clock, draw });
  }

  /** Where distributed transactions are stored. */
  transactions(): TransactionBackend {
    return etcdTransactions(this.#names, this.#requests, this.clock, this.#random);
  }

  /** The leases of token-authenticated clients. */
  async ownedLeases(options: AskOptions = {}): Promise<OwnedLease[]> {
    return await this.#owners.all(new CallerDeadline(this.clock, options));
  }

  /** A lease's granted TTL and remaining time, which is 0 once it has ended. */
  timeToLive(lease: number): Promise<{ ttlMs: Millis; leftMs: Millis }> {
    return this.#leases.timeToLive(lease);
  }

  /**
   * Executes a command of an extension table stored as keys, like `apply`. The caller must
   * authorize it. For other tables, use `copyOf`.
   */
  async applyTo(kind: TableKind, command: object, options: AskOptions = {}): Promise<Outcome> {
    const table = new KeyTable(this.#names, this.#stamped, kind);
    const caller = new CallerDeadline(this.clock, options);
    return await this.#sent.send(
      undefined,
      caller,
      (id, doubt) => table.apply(command as Command, { id, caller, doubt }),
    );
  }

  apply<C extends Command>(command: C, options: AskOptions = {}): Promise<OutcomeOf<C>> {
    return this.#apply(command, new CallerDeadline(this.clock, options)) as Promise<OutcomeOf<C>>;
  }

  get(request: GetRequest, options: AskOptions = {}): Promise<ReadOutcome<GetResult>> {
    return this.#reads.get(request, new CallerDeadline(this.clock, options));
  }

  list(request: ListRequest, options: AskOptions = {}): Promise<ReadOutcome<ListResult>> {
    return this.#reads.list(request, new CallerDeadline(this.clock, options));
  }

  async watch(request: WatchRequest, options: AskOptions = {}): Promise<WatchOutcome> {
    const { key, prefix, fromRevision, skip = 0, waitMs, stale } = request;
    const error =
      ((key === undefined) === (prefix === undefined)
        ? bad("A watch needs a key or a prefix")
        : key === undefined
        ? checkKey(prefix, true)
        : checkKey(key)) ??
        (isInteger(skip) ? undefined : bad("The skip count must be an integer"));
    if (error !== undefined) return this.#unread(error);
    if (fromRevision !== undefined && !isInteger(fromRevision, 1)) {
      return this.#unread(bad("A revision must be an integer from 1"));
    }
    const caller = new CallerDeadline(this.clock, options);
    const from = fromRevision ?? await this.#prefix.revision(caller, stale) + 1;
    if (fromRevision === undefined && waitMs === 0) {
      return { ok: true, revision: from - 1, events: [], nextRevision: from };
    }
    const question = { ...request, fromRevision: from };
    if (key === undefined || lockOf(key) === undefined) {
      return await this.#watches.answer(question, caller);
    }
    // A lock waiter watches its claim, so this node must promote the claim when its turn comes.
    const ending = new AbortController();
    void this.#locks.turn(key, ending.signal);
    try {
      return await this.#watches.answer(question, caller);
    } finally {
      ending.abort();
    }
  }

  get isOver(): boolean {
    return this.#requests.isStopped;
  }

  status(): JsonObject {
    const { client, revision, cluster = null } = this.#requests;
    const endpoints = client.endpoints().map((endpoint) => ({ ...endpoint }));
    return { kind: "etcd", cluster, prefix: this.#names.prefix, revision, endpoints };
  }

  /** Fails all requests from now on. Does not close the client. */
  stop(): void {
    this.#requests.stop();
    this.#watches.stop();
    this.#stream.stop();
    this.#leases.stop();
  }

  async #apply(command: Command, caller: CallerDeadline): Promise<Outcome> {
    const { type } = command;
    const known = PROTOCOL_1_TABLES.find(type);
    if (known?.rule.proposedBy !== "clients") {
      return this.#unread(
        bad(known === undefined ? `Unknown command "${type}"` : `Clients cannot request "${type}"`),
      );
    }
    const parsed = refusalOf(command) ?? PROTOCOL_1_TABLES.parse(command, undefined);
    if (parsed instanceof CommandError) return this.#unread(parsed);
    const outcome = await this.#sent.answered(
      this.#owners.apply(command, caller, (own) => this.#do(own, caller)),
    );
    const isFull = !outcome.ok && outcome.error.code === "NO_SPACE";
    return isFull && (command.type === "delete" || command.type === "lock-release")
      ? await sendInDoubt((doubt) =>
        this.#sent.answered(this.#commands.makeRoom(command, caller, doubt), doubt)
      )
      : outcome;
  }

  #do(command: Command, caller: CallerDeadline): Promise<Outcome> {
    const { session, sequence } = command;
    const id = session === undefined || sequence === undefined ? undefined : { session, sequence };
    switch (command.type) {
      case "put":
      case "delete":
      case "cas":
      case "transaction":
      case "lock-acquire":
      case "lock-release": {
        const send = (id: StampId, doubt: Doubt) => {
          const sending = { id, caller, doubt, leases: () => leasesOf(command) };
          return command.type === "lock-acquire"
            ? this.#locks.acquire(command, sending)
            : this.#commands.apply(command, sending);
        };
        return this.#sent.send(id, caller, send);
      }
      default:
        return this.#doAside(command, id, caller);
    }
  }

  /** Commands that need no stamp: lease operations and idempotent ones. */
  async #doAside(
    command: Exclude<Command, PlannedCommand | LockAcquire>,
    id: StampId | undefined,
    caller: CallerDeadline,
  ): Promise<Outcome> {
    switch (command.type) {
      case "lease-grant":
        return this.#done(await this.#leases.grant(command.ttlMs, caller));
      case "session-open": {
        const { lease, ttlMs } = await this.#leases.openSession(command.ttlMs, caller);
        return this.#done({ type: "session", session: lease, ttlMs });
      }
      case "lease-revoke":
        if (id === undefined) return await this.#revoke(command.lease, caller);
        return await this.#sent.send(
          id,
          caller,
          (_, doubt) => this.#revoke(command.lease, caller, { id, caller, doubt }),
        );
      case "session-close": {
        const changed = await this.#leases.revoke(command.session, caller);
        return this.#done({ type: "done", changed });
      }
      case "keep-alive":
        return this.#done({ type: "keep-alive", lost: await this.#lost(command, caller) });
      case "compact":
        return await this.#compact(command.revision, caller);
      default:
        return this.#unread(bad(`Clients cannot request "${command.type}"`));
    }
  }

  /**
   * Revokes a lease. A numbered revoke writes its stamp first, so that a retry through another
   * member can tell that this same command ended the lease.
   */
  async #revoke(
    lease: number,
    caller: CallerDeadline,
    sending?: Sending,
  ): Promise<Outcome> {
    const begun = sending && await this.#stamped.send(sending, {});
    if (begun instanceof CommandError) {
      // A full etcd refuses the stamp, but still revokes leases.
      if (begun.error.code !== "NO_SPACE") return this.#unread(begun);
    } else if (begun?.kind === "late") return this.#unread(forgotten());
    const isRepeated = begun !== undefined && "kind" in begun && begun.kind === "before";
    const changed = await this.#leases.revoke(lease, caller) || isRepeated;
    return changed ? this.#done({ type: "done", changed }) : this.#unread(leaseNotFound(lease));
  }

  async #lost(
    { leases = [], sessions = [] }: { leases?: number[]; sessions?: number[] },
    caller: CallerDeadline,
  ): Promise<{ leases: number[]; sessions: number[] }> {
    const [lostLeases, lostSessions] = await Promise.all([
      this.#leases.keepAll(leases, caller),
      this.#leases.keepAll(sessions, caller),
    ]);
    return { leases: lostLeases, sessions: lostSessions };
  }

  /** Refuses to compact an etcd that other applications may share. */
  async #compact(revision: number, caller: CallerDeadline): Promise<Outcome> {
    if (this.#names.prefix !== "") {
      throw new ClusterError(
        "NOT_SUPPORTED",
        "Other applications may need this etcd's history: compact it with etcdctl compaction",
      );
    }
    const doubt = new Doubt();
    try {
      await this.#requests.ask("compact", { revision }, caller, doubt);
      return this.#done({ type: "done", changed: true });
    } catch (error) {
      if (isCompacted(error)) return this.#done({ type: "done", changed: false });
      throw doubt.explain(error);
    }
  }

  /** Access to all keys under the prefix, not only the state's. */
  #aside() {
    const names = new KeyNames(this.#names.prefix, "");
    const requests = this.#requests;
    return { names, requests, watches: new EtcdWatches(names, requests, this.clock, this.#stream) };
  }

  #done(result: CommandResult): Outcome {
    return { ok: true, revision: this.#requests.revision, result };
  }

  #unread({ error }: CommandError): { ok: false; revision: number; error: CommandError["error"] } {
    return { ok: false, revision: this.#requests.revision, error };
  }
}

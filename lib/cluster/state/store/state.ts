import {
  type ErrorData,
  invariant,
  isInteger,
  isNonEmptyString,
  type JsonObject,
  OWNER_CHARACTERS,
} from "../../../base/core/mod.ts";
import type { Blobs } from "./blobs.ts";
import { bad, checkKey, CommandError } from "./checks.ts";
import type { Command } from "./command.ts";
import {
  type ApplyResult,
  type CommandResult,
  type GetResult,
  isIdTaken,
  type ListResult,
  type Outcome,
} from "./command_result.ts";
import { entryOf, type Selector } from "./key_value.ts";
import { CommandExecutor } from "./command_executor.ts";
import { type History, type KeySpace, type Page, pageOf } from "./key_space.ts";
import { orderedKeysOf } from "./lease_table.ts";
import type { ExpiryAlive } from "./lessor.ts";
import {
  type LeaseKeysStanding,
  leaseStandings,
  type LockStanding,
  lockStandings,
} from "./lock_standings.ts";
import { lockOf } from "./lock_table.ts";
import type { ReplicatedTable } from "./replicated_table.ts";
import type { Session } from "./session_table.ts";
import { capture, digestOf, type Snapshot, SnapshotReader } from "./snapshot.ts";
import type { SnapshotChunk } from "./snapshot_chunk.ts";
import {
  type KnownCommand,
  PROTOCOL_1_TABLES,
  type StateTables,
  type TableRegistry,
} from "./table_registry.ts";

/** A read's result or error. `revision` is the state's latest, even if an older one was read. */
export type ReadOutcome<Result> =
  | { ok: true; revision: number; result: Result }
  | { ok: false; revision: number; error: ErrorData };

/** At which revision to read. */
export interface ReadOptions {
  /** Default: the latest. */
  revision?: number;
}

/** Which page of a list, and at which revision. */
export interface ListOptions extends ReadOptions, Page {}

/** How much the state holds. */
export interface StateStatus {
  /** Its revision. */
  revision: number;
  /** The lowest revision that can be read. */
  compactedRevision: number;
  /** How many keys there are. */
  keys: number;
  /** The number of live leases. */
  leases: number;
  /** How many locks are held. */
  locks: number;
  /** How many sessions are open. */
  sessions: number;
  /** The total size, which `STATE_BYTES` limits. */
  bytes: number;
  /** The part of `bytes` taken by history. */
  historyBytes: number;
}

/** A description of a lease. */
export interface LeaseInfo {
  /** The lease's id. */
  lease: number;
  /** Milliseconds that it lasts without a keep-alive. */
  ttlMs: number;
  /** Its keys. */
  keys: string[];
}

/** A lease of a token-authenticated client. */
export interface OwnedLease {
  /** The lease's id. */
  readonly lease: number;
  /** The client, as `client:TOKEN-ID`. */
  readonly owner: string;
  /** The locks that the lease holds or waits for. */
  readonly locks: readonly string[];
}

/** The replicated state. Only committed commands change it, in log order. */
export class State {
  readonly #registry: TableRegistry;
  #appliedIndex = 0;
  #tables: StateTables;

  /** Creates an empty state. Default: with only the built-in tables. */
  constructor(registry: TableRegistry = PROTOCOL_1_TABLES) {
    this.#registry = registry;
    this.#tables = registry.make();
  }

  /** The log index of the last applied command. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** The revision of the last change of keys. */
  get revision(): number {
    return this.#tables.keys.revision;
  }

  /** The lowest revision that can be read or watched from. */
  get compactedRevision(): number {
    return this.#tables.keys.compactedRevision;
  }

  /**
   * Applies a committed log entry.
   *
   * @param index the entry's log index, above all that were applied before.
   * @param data a {@linkcode Command}. Anything else yields `BAD_REQUEST` and changes nothing.
   * @param table the extension table that the entry names, if any.
   * @throws {ClusterError} `NEWER_CLUSTER` if this version lacks the command: the node must stop.
   */
  apply(index: number, data: unknown, table?: string): ApplyResult {
    invariant(index > this.#appliedIndex, "entries are applied in order, once");
    const command = this.#registry.readable(data as Command);
    const known = this.#registry.parse(command, table);
    this.#appliedIndex = index;
    if (table !== undefined) this.#tables.use(table);
    if (known instanceof CommandError) return this.#failed(known);
    // An unsecured cluster must ignore the principal, as its replicas of earlier versions do.
    const principal = this.#tables.hasSecrets ? command.principal : undefined;
    if (principal !== undefined && !isNonEmptyString(principal, OWNER_CHARACTERS)) {
      return this.#failed(bad("A command's owner must be a short string"));
    }
    return command.sequence === undefined
      ? this.#execute(known, command, principal).applied
      : this.#applyOnce(known, command, command.sequence, principal);
  }

  /** Whether an extension table was ever used, so that every replica must support it. */
  hasUsed(table: string): boolean {
    return this.#tables.used.has(table);
  }

  /** The strings that tables keep outside their index. */
  get blobs(): Blobs {
    return this.#tables.blobs;
  }

  /** The replicated table of that name, to be read. */
  table(name: string): ReplicatedTable | undefined {
    return this.#tables.table(name);
  }

  /** Reads a key: linearizable after a read index, otherwise possibly stale. */
  get(key: string, options: ReadOptions = {}): ReadOutcome<GetResult> {
    const failure = checkKey(key) ?? this.#checkRevision(options.revision);
    if (failure !== undefined) return this.#unread(failure);
    const version = this.#tables.keys.read(key, options.revision);
    const entry = version === undefined ? null : entryOf(version.event);
    return { ok: true, revision: this.revision, result: { type: "get", entry } };
  }

  /**
   * Lists a page of keys in order, up to `LIST_ENTRIES` entries and `LIST_BYTES`. For a consistent
   * next page, pass the last key as `after`, and the first page's revision.
   */
  list(prefix: string, options: ListOptions = {}): ReadOutcome<ListResult> {
    const { revision, after, limit } = options;
    const failure = checkKey(prefix, true) ?? this.#checkRevision(revision) ??
      (after === undefined ? undefined : checkKey(after, true)) ??
      (limit === undefined || isInteger(limit, 1)
        ? undefined
        : bad("A limit must be a number from 1"));
    if (failure !== undefined) return this.#unread(failure);
    const { page } = pageOf(this.#tables.keys.scan(prefix, revision, after), limit);
    return { ok: true, revision: this.revision, result: page };
  }

  /** See {@linkcode KeySpace.history}. `fromRevision` must not be below `compactedRevision`. */
  history(selector: Selector, fromRevision: number, limit: number, skip = 0): History {
    return this.#tables.keys.history(selector, fromRevision, limit, skip);
  }

  /** A live lease, with its keys in order. */
  lease(id: number): LeaseInfo | undefined {
    const lease = this.#tables.leases.get(id);
    return lease && { lease: id, ttlMs: lease.ttlMs, keys: orderedKeysOf(lease) };
  }

  /** The leases of token-authenticated clients. */
  *ownedLeases(): Generator<OwnedLease> {
    for (const { id, owner, keys } of this.#tables.leases.values()) {
      if (owner === undefined) continue;
      const locks = Array.from(keys, lockOf).filter((name) => name !== undefined);
      yield { lease: id, owner, locks };
    }
  }

  /** The leases that hold or wait for a lock, the holder first. */
  lock(name: string): number[] {
    return this.#tables.locks.leases(name);
  }

  /** See {@linkcode lockStandings}. */
  lockStandings(prefix: string, afterKey?: string): Generator<LockStanding> {
    return lockStandings(this.#tables, prefix, afterKey);
  }

  /** See {@linkcode leaseStandings}. */
  leaseStandings(after: number, most: number): Generator<LeaseKeysStanding> {
    return leaseStandings(this.#tables, after, most);
  }

  /** Whether a session is open. */
  hasSession(id: number): boolean {
    return this.#tables.sessions.get(id) !== undefined;
  }

  /** Every lease and session: what a new leader's `Lessor` begins with. */
  *expirables(): Generator<ExpiryAlive> {
    for (const { id, ttlMs, counter } of this.#tables.leases.values()) {
      yield { type: "alive", kind: "lease", id, ttlMs, counter };
    }
    for (const { id, ttlMs, counter } of this.#tables.sessions.values()) {
      yield { type: "alive", kind: "session", id, ttlMs, counter };
    }
  }

  /** The lowest revision whose compaction leaves at most `historyBytes` of history. */
  revisionLeaving(historyBytes: number): number {
    return this.#tables.keys.revisionLeaving(historyBytes);
  }

  /** Frees the memory of compacted history, a bounded amount per call. */
  get sweeper(): Pick<KeySpace, "needsSweep" | "sweep"> {
    return this.#tables.keys;
  }

  /** How many keys the end of a lease would delete. */
  leaseKeyCount(id: number): number {
    return this.#tables.leases.get(id)?.keys.size ?? 0;
  }

  /** The state's size and counts. */
  status(): StateStatus {
    const { keys, leases, locks, sessions, bytes } = this.#tables;
    return {
      revision: keys.revision,
      compactedRevision: keys.compactedRevision,
      keys: keys.liveKeys,
      leases: leases.size,
      locks: locks.size,
      sessions: sessions.size,
      bytes,
      historyBytes: keys.historyBytes,
    };
  }

  /** Takes a snapshot. Its chunks can be read once, while later commands are applied. */
  snapshot(): Iterable<SnapshotChunk> {
    return capture(this.#appliedIndex, this.#tables);
  }

  /** A snapshot with only the ids of the blobs, for a store that holds the blobs separately. */
  snapshotWithoutBlobs(): Iterable<SnapshotChunk> {
    return capture(this.#appliedIndex, this.#tables, undefined, false);
  }

  /** A snapshot without the secret tables. */
  backup(): Snapshot {
    return capture(this.#appliedIndex, this.#tables, ({ isSecret }) => isSecret !== true);
  }

  /** Whether a secret table is in use, which means that the cluster is secured. */
  get hasSecrets(): boolean {
    return this.#tables.hasSecrets;
  }

  /** What a backup's header records about the tables that it omits. */
  get backupNotes(): JsonObject {
    const notes = this.#tables.all.map(({ kind, table }) => kind.inBackups?.(table) ?? {});
    return this.hasSecrets ? Object.assign({ secured: true }, ...notes) : {};
  }

  /**
   * Builds a state from a snapshot.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if malformed, `NEWER_CLUSTER` for an unknown table.
   */
  static restore(chunks: Iterable<unknown>, registry: TableRegistry = PROTOCOL_1_TABLES): State {
    const reader = new SnapshotReader(registry);
    for (const chunk of chunks) reader.take(chunk);
    return State.of(reader);
  }

  /** The state of a snapshot whose chunks were all read; throws as `restore`. */
  static of(reader: SnapshotReader): State {
    const { index, tables } = reader.finish();
    const state = new State(reader.registry);
    state.#appliedIndex = index;
    state.#tables = tables;
    return state;
  }

  /** A hash that is equal on replicas at the same index. Reads the whole state. */
  digest(): string {
    return digestOf(this.snapshot());
  }

  #applyOnce(
    known: KnownCommand,
    command: Command,
    sequence: number,
    principal: string | undefined,
  ): ApplyResult {
    const { sessions } = this.#tables;
    const id = command.session as number;
    const session = sessions.get(id);
    // A member's session has no owner, since it numbers the commands of all its clients.
    const isOthers = session?.owner !== undefined && principal !== undefined &&
      session.owner !== principal;
    if (session === undefined || isOthers) {
      return this.#failed(
        new CommandError("SESSION_EXPIRED", `Session ${id} expired, was closed, or never existed`, {
          session: id,
        }),
      );
    }
    session.counter = this.#appliedIndex;
    const alive = aliveOf(session);
    const remembered = session.results.get(sequence);
    if (remembered !== undefined && sequence > session.floor) {
      const { outcome } = remembered;
      return { ...this.#unchanged(outcome), isReplay: true, expiry: [alive] };
    }
    if (sequence <= session.floor) {
      const failure = new CommandError(
        "STALE_SEQUENCE",
        `The result of command ${sequence} is no longer available`,
      );
      return { ...this.#failed(failure), expiry: [alive] };
    }
    const { applied, readBytes } = this.#execute(known, command, principal);
    applied.expiry.push(alive);
    // Do not store `ID_TAKEN`: the leader retries the same sequence with another id.
    if (!isIdTaken(applied.outcome)) {
      sessions.remember(session, sequence, applied.outcome, readBytes);
    }
    if (command.acknowledged !== undefined) sessions.acknowledge(session, command.acknowledged);
    return applied;
  }

  #execute(
    known: KnownCommand,
    command: Command,
    principal: string | undefined,
  ): { applied: ApplyResult; readBytes: number } {
    const executor = new CommandExecutor(this.#appliedIndex, this.#tables, principal);
    const result = this.#tables.all[known.index]?.table.apply(command, executor);
    if (result instanceof CommandError) return { applied: this.#failed(result), readBytes: 0 };
    const { events, bulkDeletes, expiry, readBytes, hasAdvanced } = executor;
    if (hasAdvanced) { for (const { table } of this.#tables.all) table.advanced?.(); }
    const outcome: Outcome = { ok: true, revision: this.revision, result: result as CommandResult };
    return {
      applied: { ...this.#unchanged(outcome), events, bulkDeletes, expiry, hasAdvanced },
      readBytes,
    };
  }

  #failed({ error }: CommandError): ApplyResult {
    return this.#unchanged({ ok: false, revision: this.revision, error });
  }

  #unchanged(outcome: Outcome): ApplyResult {
    const index = this.#appliedIndex;
    return {
      index,
      outcome,
      isReplay: false,
      events: [],
      bulkDeletes: [],
      expiry: [],
      hasAdvanced: false,
    };
  }

  #unread({ error }: CommandError): { ok: false; revision: number; error: ErrorData } {
    return { ok: false, revision: this.revision, error };
  }

  #checkRevision(revision: number | undefined): CommandError | undefined {
    if (revision === undefined) return undefined;
    if (!isInteger(revision, 1)) return bad("A revision must be an integer from 1");
    return this.#tables.keys.checkRevision(revision);
  }
}

function aliveOf({ id, ttlMs, counter }: Session): ExpiryAlive {
  return { type: "alive", kind: "session", id, ttlMs, counter };
}

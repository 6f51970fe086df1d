import { LEASE_KEYS, STATE_BYTES } from "./limits.ts";
import { Batch } from "./batch.ts";
import type { Blobs } from "./blobs.ts";
import type { ExpiryChange } from "./command_result.ts";
import { CommandError } from "./checks.ts";
import { BulkDelete } from "./key_history.ts";
import type { KeyEvent } from "./key_value.ts";
import type { Lease, LeaseTable } from "./lease_table.ts";
import type { Session, SessionTable } from "./session_table.ts";
import type { KeySpace } from "./key_space.ts";
import type { LockTable } from "./lock_table.ts";

/**
 * What a table applies one command with. Changes of keys are collected in `batch` first, and
 * committed together at the end: so a command is done as a whole, or fails and changes nothing.
 */
export class CommandExecutor {
  /** The index of the command's log entry. */
  readonly index: number;
  /** The changes of keys that are not committed yet. */
  readonly batch: Batch;
  /** The changes of keys that are committed. */
  readonly events: KeyEvent[] = [];
  /** Committed deletions that are too large to be listed in `events`. */
  readonly bulkDeletes: BulkDelete[] = [];
  /** Changes that the leader's {@linkcode Lessor} has to know. */
  readonly expiry: ExpiryChange[] = [];
  /** The size of the entries in the result, for commands that read. */
  readBytes = 0;
  /** Whether the command made all earlier history invalid. */
  hasAdvanced = false;
  /** Who is behind the command; `undefined`: a member. */
  readonly principal: string | undefined;
  readonly #tables: Tables;

  /** Applies one command, whose log entry has that index. */
  constructor(index: number, tables: Tables, principal?: string) {
    this.index = index;
    this.principal = principal;
    this.#tables = tables;
    this.batch = new Batch(tables.keys);
  }

  /** A lease that has not ended, and that the command may name. */
  lease(id: number): Lease | undefined {
    return this.#owned(this.#tables.leases.get(id));
  }

  /** A session that has not ended, and that the command may name. */
  session(id: number): Session | undefined {
    return this.#owned(this.#tables.sessions.get(id));
  }

  #owned<Thing extends { readonly owner: string | undefined }>(
    thing: Thing | undefined,
  ): Thing | undefined {
    return this.principal === undefined || thing?.owner === this.principal ? thing : undefined;
  }

  /**
   * Checks that a key may be put with a lease.
   *
   * @param id the lease; `undefined`: none, which is always right.
   * @param key the key, which may have the lease already.
   */
  checkLease(id: number | undefined, key?: string): CommandError | undefined {
    if (id === undefined) return undefined;
    const lease = this.lease(id);
    if (lease === undefined) return leaseNotFound(id);
    // The keys of one transaction are counted when it is done: it may pass the bound by their
    // number.
    if (lease.keys.size < LEASE_KEYS || (key !== undefined && lease.keys.has(key))) {
      return undefined;
    }
    return new CommandError("TOO_MANY", `Lease ${id} already has ${LEASE_KEYS} keys`);
  }

  /** Checks that there is room for the changes and for the result. */
  checkSpace(): CommandError | undefined {
    const bytes = this.#tables.bytes + this.batch.bytes + this.readBytes;
    if (bytes <= STATE_BYTES) return undefined;
    return new CommandError(
      "NO_SPACE",
      `The shared state is full (${STATE_BYTES} bytes): delete keys`,
      { limit: STATE_BYTES },
    );
  }

  /** Commits the changes, and returns the result that is given. */
  commit<Result>(result: Result): Result {
    this.commitBatch();
    return result;
  }

  /** Changes the keys, all at one revision. It is called once at most. */
  commitBatch(): void {
    const { keys, leases } = this.#tables;
    const { changes } = this.batch;
    if (changes.length === 0) return;
    keys.commit(changes, leases);
    for (const change of changes) {
      if (change instanceof BulkDelete) this.bulkDeletes.push(change);
      else this.events.push(change.event);
    }
  }

  /** Ends a session, and forgets the outcomes of its commands. */
  endSession(id: number): void {
    this.#tables.sessions.remove(id);
    this.expiry.push({ type: "ended", kind: "session", id });
  }
}

/** The error for a lease that does not exist, or has ended. */
export function leaseNotFound(id: number): CommandError {
  return new CommandError("LEASE_NOT_FOUND", `Lease ${id} expired, was revoked, or never existed`, {
    lease: id,
  });
}

/** The error for a random id that is in use: the leader draws another one. */
export function idTaken(kind: "lease" | "session", id: number): CommandError {
  return new CommandError("ID_TAKEN", `There is already a ${kind} ${id}: retry with a new id`);
}

/** The first four tables, as the commands of other tables see them. */
export interface Tables {
  /** Keys, with their values and history. */
  readonly keys: KeySpace;
  /** Leases, and which keys live with them. */
  readonly leases: LeaseTable;
  /** Locks, and which leases wait for them. */
  readonly locks: LockTable;
  /** Sessions, and the outcomes of their latest commands. */
  readonly sessions: SessionTable;
  /** Strings that tables keep outside their index, such as job bodies. */
  readonly blobs: Blobs;
  /** Another table of the same state, for a command that spans tables. Not during `make`. */
  table(name: string): object | undefined;
  /** What all tables of the state count against `STATE_BYTES`. */
  readonly bytes: number;
}

import { LEASE_KEYS, STATE_BYTES } from "./limits.ts";
import { Batch } from "./batch.ts";
import type { Blobs } from "./blobs.ts";
import type { ExpiryChange } from "./command_result.ts";
import { CommandError } from "./checks.ts";
import { Deletion } from "./key_history.ts";
import type { KeyEvent } from "./key_value.ts";
import type { Lease, LeaseTable } from "./lease_table.ts";
import type { Session, SessionTable } from "./session_table.ts";
import type { KeySpace } from "./key_space.ts";
import type { LockTable } from "./lock_table.ts";

/**
 * The context in which a table applies one command. Key changes are staged in `batch` and committed
 * together, so a command that fails changes nothing.
 */
export class CommandExecutor {
  /** The index of the command's log entry. */
  readonly index: number;
  /** The staged key changes. */
  readonly batch: Batch;
  /** The committed key changes. */
  readonly events: KeyEvent[] = [];
  /** Committed deletions that are too large to be listed in `events`. */
  readonly bulkDeletes: Deletion[] = [];
  /** Changes for the leader's {@linkcode Lessor}. */
  readonly expiry: ExpiryChange[] = [];
  /** The size of the entries in the result, for commands that read. */
  readBytes = 0;
  /** Whether the command invalidated all earlier history. */
  hasAdvanced = false;
  /** The command's sender; `undefined` for a member. */
  readonly principal: string | undefined;
  readonly #tables: Tables;

  /** Creates the context for the log entry at `index`. */
  constructor(index: number, tables: Tables, principal?: string) {
    this.index = index;
    this.principal = principal;
    this.#tables = tables;
    this.batch = new Batch(tables.keys);
  }

  /** A live lease, if the command's sender may use it. */
  lease(id: number): Lease | undefined {
    return this.#owned(this.#tables.leases.get(id));
  }

  /** An open session, if the command's sender may use it. */
  session(id: number): Session | undefined {
    return this.#owned(this.#tables.sessions.get(id));
  }

  #owned<Thing extends { readonly owner: string | undefined }>(
    thing: Thing | undefined,
  ): Thing | undefined {
    return this.principal === undefined || thing?.owner === this.principal ? thing : undefined;
  }

  /** Checks that `key` may be attached to lease `id`. Passes if there is no lease. */
  checkLease(id: number | undefined, key?: string): CommandError | undefined {
    if (id === undefined) return undefined;
    const lease = this.lease(id);
    if (lease === undefined) return leaseNotFound(id);
    // A transaction's own keys are not counted yet, so it may exceed the limit by that many.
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

  /** Commits the changes and returns `result`. */
  commit<Result>(result: Result): Result {
    this.commitBatch();
    return result;
  }

  /** Commits the changes in one revision. Call it at most once. */
  commitBatch(): void {
    const { keys, leases } = this.#tables;
    const { changes } = this.batch;
    if (changes.length === 0) return;
    keys.commit(changes, leases);
    for (const change of changes) {
      if (change instanceof Deletion) this.bulkDeletes.push(change);
      else this.events.push(change.event);
    }
  }

  /** Ends a session and discards its results. */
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

/** The error for a random id that is already in use. The leader then draws another. */
export function idTaken(kind: "lease" | "session", id: number): CommandError {
  return new CommandError("ID_TAKEN", `There is already a ${kind} ${id}: retry with a new id`);
}

/** The four built-in tables, as other tables' commands see them. */
export interface Tables {
  /** Keys, with their values and history. */
  readonly keys: KeySpace;
  /** Leases and their keys. */
  readonly leases: LeaseTable;
  /** Locks and their queues. */
  readonly locks: LockTable;
  /** Sessions, and the outcomes of their latest commands. */
  readonly sessions: SessionTable;
  /** Strings that tables keep outside their index, such as job bodies. */
  readonly blobs: Blobs;
  /** The extension tables that were ever used, such as the feature gates that were passed. */
  readonly used: ReadonlySet<string>;
  /** Another table of the same state, for a command that spans tables. Not during `make`. */
  table(name: string): object | undefined;
  /** The size of all tables, which `STATE_BYTES` limits. */
  readonly bytes: number;
}

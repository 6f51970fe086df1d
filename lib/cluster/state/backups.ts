import {
  ClusterError,
  type Json,
  type JsonObject,
  LATEST_FORMAT,
  LEADER_WAIT_MS,
  type Millis,
  type NodeId,
  type Ports,
  randomId,
  retry,
  type Timer,
} from "../../base/core/mod.ts";
import {
  boolean,
  integer,
  nonEmptyString,
  number,
  openObject,
  reply,
  type RequestOf,
  tableService,
} from "../../base/core/shapes/mod.ts";
import { BACKUP_SERVICE } from "./access/mod.ts";
import { BACKUP_IDLE_MS, BACKUP_RETRY_MS, BACKUP_YIELD_MS, BACKUPS } from "./limits.ts";
import type { ConsensusService } from "../consensus/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { State } from "./store/mod.ts";

/** Milliseconds that another member may take for one chunk. */
const CHUNK_TIMEOUT_MS = 10_000;

const node = nonEmptyString(64);

/**
 * Downloads a backup: `begin`, then `chunk` for part 0, 1, 2, … from the `node` of that reply.
 *
 * @internal
 */
export const BACKUP = tableService(BACKUP_SERVICE, { from: "anyone" }, {
  begin: {
    request: openObject({}, { stale: boolean, node }),
    reply: reply<{ backup: number; node: NodeId; term: number; items: number } & JsonObject>(),
    rights: ["operate"],
  },
  chunk: {
    request: openObject({ backup: number, part: integer(0) }, { node }),
    reply: reply<BackupPart>(),
    rights: ["operate"],
  },
});

type BackupPart = { readonly chunk: Json } | { readonly last: true };
type BackupRequest = RequestOf<typeof BACKUP>;
type BackupReply = Awaited<ReturnType<typeof BACKUP["call"]>>;

interface OpenBackup {
  readonly chunks: Iterator<unknown>;
  /** Lets the node delete blobs that were dropped since the backup began. */
  readonly unpin: () => void;
  /** The latest chunk's number. Its reply is kept in case the client retries. */
  part: number;
  answer?: BackupPart;
  isDone: boolean;
  readAt: Millis;
  timer: Timer;
}

/** Serves consistent snapshots of the whole state in chunks. Concurrent writes are not included. */
export class Backups {
  readonly #id: NodeId;
  readonly #ports: Pick<Ports, "clock" | "random">;
  readonly #replica: { readonly state: Pick<State, "backup" | "backupNotes"> };
  readonly #consensus: Pick<ConsensusService, "raft" | "replicas">;
  readonly #rpc: MemberCalls;
  readonly #noLeaderError: (cause: unknown) => ClusterError;
  readonly #open = new Map<number, OpenBackup>();

  /** `noLeaderError` explains why there is no leader and what to do. */
  constructor(
    id: NodeId,
    ports: Pick<Ports, "clock" | "random">,
    replica: { readonly state: Pick<State, "backup" | "backupNotes"> },
    consensus: Pick<ConsensusService, "raft" | "replicas">,
    rpc: MemberCalls,
    noLeaderError: (cause: unknown) => ClusterError,
  ) {
    this.#id = id;
    this.#ports = ports;
    this.#replica = replica;
    this.#consensus = consensus;
    this.#rpc = rpc;
    this.#noLeaderError = noLeaderError;
  }

  /**
   * Serves a request, or forwards it to a replica.
   *
   * @throws {ClusterError} `NO_QUORUM`, `TOO_MANY`, `BAD_REQUEST`.
   *
   * @internal
   */
  async serve(request: BackupRequest): Promise<BackupReply> {
    const { node = this.#id } = request;
    if (node !== this.#id) return await this.#pass(node, request);
    if (request.op === "chunk") return this.#next(request.backup, request.part);
    const { raft } = this.#consensus;
    if (!raft.hasState) {
      const [replica] = this.#consensus.replicas();
      if (replica === undefined) {
        throw new ClusterError("NO_QUORUM", "No member with a copy of the state can be reached");
      }
      return await this.#pass(replica, { ...request, node: replica });
    }
    if (request.stale !== true) await this.#catchUp();
    raft.readiness.check();
    return this.#begin();
  }

  /** Ends all backups. */
  stop(): void {
    for (const { timer } of this.#open.values()) timer.cancel();
    this.#open.clear();
  }

  /** Waits until this replica has applied everything committed so far, across an election too. */
  async #catchUp(): Promise<void> {
    const { clock } = this.#ports;
    try {
      await retry(clock, () => this.#consensus.raft.read(), {
        pauseMs: BACKUP_RETRY_MS,
        giveUpAt: clock.now() + LEADER_WAIT_MS,
        shouldRetry: isLeaderless,
      });
    } catch (error) {
      throw isLeaderless(error) ? this.#noLeaderError(error) : error;
    }
  }

  #pass(node: NodeId, request: BackupRequest): Promise<BackupReply> {
    return BACKUP.call(
      request,
      (service, body) => this.#rpc.call(node, { service, body, timeoutMs: CHUNK_TIMEOUT_MS }),
    );
  }

  #begin(): BackupReply {
    if (this.#open.size >= BACKUPS) this.#makeRoom();
    const ports = this.#ports;
    const node = this.#id;
    // A random id keeps a client from resuming another client's backup after this node restarts.
    const id = randomId(ports.random);
    const { state } = this.#replica;
    const backup = state.backup();
    const chunks = backup[Symbol.iterator]();
    const readAt = ports.clock.now();
    const timer = this.#forgetLater(id);
    const unpin = this.#consensus.raft.pinBlobs();
    this.#open.set(id, { chunks, unpin, part: -1, isDone: false, readAt, timer });
    const { term } = this.#consensus.raft.status();
    const { count: items } = backup;
    return { backup: id, node, term, items, format: LATEST_FORMAT, ...state.backupNotes };
  }

  #next(id: number, part: number): BackupPart {
    const backup = this.#open.get(id);
    if (backup === undefined) throw bad("has no such backup: it was idle for too long");
    backup.timer.cancel();
    backup.timer = this.#forgetLater(id);
    backup.readAt = this.#ports.clock.now();
    if (part === backup.part && backup.answer !== undefined) return backup.answer;
    if (part !== backup.part + 1) throw bad(`gives part ${backup.part + 1} next`);
    const { done, value } = backup.chunks.next();
    backup.part++;
    backup.isDone = done === true;
    if (backup.isDone) backup.unpin();
    backup.answer = backup.isDone ? { last: true } : { chunk: value as Json };
    return backup.answer;
  }

  /** Evicts a finished or idle backup. */
  #makeRoom(): void {
    const idleSince = this.#ports.clock.now() - BACKUP_YIELD_MS;
    const over = [...this.#open]
      .filter(([, { isDone, readAt }]) => isDone || readAt <= idleSince)
      .toSorted(([, a], [, b]) => Number(b.isDone) - Number(a.isDone) || a.readAt - b.readAt)[0];
    if (over === undefined) {
      throw new ClusterError("TOO_MANY", `${BACKUPS} backups of this node are already in progress`);
    }
    this.#forget(over[0]);
  }

  #forget(id: number): void {
    const backup = this.#open.get(id);
    backup?.timer.cancel();
    backup?.unpin();
    this.#open.delete(id);
  }

  #forgetLater(id: number): Timer {
    return this.#ports.clock.setTimer(BACKUP_IDLE_MS, () => this.#forget(id));
  }
}

function isLeaderless(error: unknown): boolean {
  return error instanceof ClusterError && ["NO_QUORUM", "NOT_MASTER"].includes(error.code);
}

function bad(what: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `"${BACKUP_SERVICE}" ${what}`);
}

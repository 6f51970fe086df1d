import {
  ClusterError,
  messageOf,
  type Millis,
  sleep,
  type SqlConnection,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { JobMarker } from "../queues/protocol/mod.ts";
import { batched } from "./batched.ts";
import type { FinishResult } from "./coordinator/mod.ts";
import type { AskMaster } from "./envelopes.ts";
import {
  BUSY_RECOVERY_MS,
  type Decision,
  OUTCOME_MS,
  parseGid,
  RECOVERY_MS,
  TX_BATCH,
} from "./protocol/mod.ts";

const DONE: FinishResult = { status: "done", detail: "finished" };

/** The rows of one-phase jobs in a database. */
export interface JobTables {
  /** Those of the jobs whose markers are committed, also on the synchronous standby, if any. */
  committed(jobs: readonly string[]): Promise<string[]>;
  /** The primary's value of `FINGERPRINTS`. */
  fingerprint(): Promise<string>;
  /** A job's committed marker. */
  marker(job: string): Promise<JobMarker | null>;
  /** Inserts those of the branches' markers that are missing. It waits briefly for open ones. */
  insertTombstones(gids: readonly string[]): Promise<void>;
  /** See `JobDatabase.prune`. */
  prune(epochs: readonly string[], ageMs: Millis): Promise<boolean>;
}

/** A database, through a node's own connections. */
export interface Resource {
  /** What one-phase jobs store in it. */
  readonly jobs: JobTables;
  /** Checks its settings, and creates the marker table. An error is `retryable` if it is down. */
  check(): Promise<void>;
  /** A setting that keeps it from preparing branches, and its fix. One-phase jobs still work. */
  twoPhaseObstacle?(): Promise<string | undefined>;
  /**
   * The prepared transactions in this database that this connection may finish. With `among`, it
   * may leave out all others, and those that it finds are on the synchronous standby too, if any.
   */
  prepared(among?: readonly string[]): Promise<string[]>;
  /** Those of the gids whose markers are committed, also on the synchronous standby, if any. */
  committed(gids: readonly string[]): Promise<string[]>;
  /** Tries to finish a prepared branch. Success proves nothing. */
  finish(gid: string, decision: Decision): Promise<void>;
  /** The branches that a participant's session has open, or that another user has prepared. */
  sessions(): Promise<string[]>;
  /**
   * Ends the session that has a branch, and no other, or rolls back an aborted branch of another
   * role. An error says what an operator can do.
   */
  endSession(gid: string, decision?: Decision): Promise<void>;
  /** The next page of markers older than `ageMs`, in order. */
  markers(after: string, ageMs: Millis): Promise<string[]>;
  /** Deletes markers. */
  deleteMarkers(gids: readonly string[]): Promise<void>;
  /** A connection for a handler. */
  connect(): Promise<SqlConnection>;
  /** Closes all connections. */
  close(): Promise<void>;
}

/** Verifies, finishes and recovers the branches in one resource. */
export class ResourceKeeper {
  readonly resource: Resource;
  /** Why the last sweep could not read the database. */
  problem: string | undefined;
  /** Why the database cannot prepare branches. */
  twoPhaseObstacle: string | undefined;
  readonly #name: string;
  readonly #node: NodeContext;
  readonly #isPrepared: (gid: string) => Promise<boolean>;
  readonly #isCommitted: (gid: string) => Promise<boolean>;
  /** The branches that the last sweep tried to finish or end, and that had not committed. */
  #tried: ReadonlyMap<string, unknown> = new Map();
  #hasReported = false;

  constructor(node: NodeContext, name: string, resource: Resource) {
    this.resource = resource;
    this.#name = name;
    this.#node = node;
    this.#isPrepared = batched((gids) => resource.prepared(gids));
    this.#isCommitted = batched((gids) => resource.committed(gids));
  }

  /** Fails for a wrong setting, but not for a database that is down. */
  async start(): Promise<void> {
    await this.resource.check().then(() => this.#checkTwoPhase()).catch((error) => {
      if (error instanceof ClusterError && !error.retryable) throw error;
      this.#report(error);
    });
  }

  /** Checks a vote against the database. */
  async verify(gid: string): Promise<void> {
    if (await this.#isPrepared(gid)) return;
    throw new ClusterError(
      "TX_ABORTED",
      `"${this.#name}" does not show the branch as prepared: a statement in it failed, or the ` +
        "handler connects to another database or as another user than --resources says",
    );
  }

  /** Tries once to finish a branch. Only its marker proves a commit. */
  async finish(gid: string, decision: Decision): Promise<FinishResult> {
    if (decision === "commit" && await this.#isCommitted(gid)) return DONE;
    if (await this.#isPrepared(gid)) {
      await this.resource.finish(gid, decision);
      if (await this.#isPrepared(gid)) return { status: "retry", detail: "still prepared" };
    }
    // The marker is read last: someone else may have committed the branch since the first read.
    if (decision === "abort" || await this.#isCommitted(gid)) return DONE;
    return { status: "missing", detail: "neither prepared nor committed" };
  }

  /** Sweeps the database until `signal` is aborted. */
  async recover(askMaster: AskMaster, signal: AbortSignal): Promise<void> {
    const { clock } = this.#node.ports;
    let pruneAt = clock.now() + OUTCOME_MS;
    while (!signal.aborted) {
      const earlier = this.#tried;
      await this.#sweep(askMaster, signal).catch(() => {});
      const isBusy = [...this.#tried.keys()].some((gid) => !earlier.has(gid));
      if (clock.now() >= pruneAt) {
        pruneAt = Infinity;
        void this.#prune(askMaster).catch(() => {}).then(() => pruneAt = clock.now() + OUTCOME_MS);
      }
      await sleep(clock, isBusy ? BUSY_RECOVERY_MS : RECOVERY_MS, signal);
    }
  }

  async #checkTwoPhase(): Promise<void> {
    const obstacle = await this.resource.twoPhaseObstacle?.();
    const message = obstacle &&
      `Resource "${this.#name}" takes only one-phase jobs, because ${obstacle}`;
    if (message && message !== this.twoPhaseObstacle) {
      this.#node.events.emit({ event: "warning", code: "NOT_PERMITTED", message });
    }
    this.twoPhaseObstacle = message;
  }

  /** Lists first and asks second, so that the ledger knows every transaction on the list. */
  async #sweep(askMaster: AskMaster, signal: AbortSignal): Promise<void> {
    let prepared: string[], sessions: string[] = [];
    try {
      if (this.problem !== undefined) await this.resource.check();
      if (this.problem ?? this.twoPhaseObstacle) await this.#checkTwoPhase();
      prepared = await this.resource.prepared();
    } catch (error) {
      return signal.aborted ? undefined : this.#report(error);
    }
    try {
      sessions = await this.resource.sessions();
      this.problem = undefined;
    } catch (error) {
      if (!signal.aborted) this.#report(error);
    }
    // Silent hosts, hung handlers and blocked statements keep their sessions open.
    const end = (gid: string, decision: Decision) =>
      this.resource.endSession(gid, decision).then(() =>
        "its session was told to end, and is rolling back"
      );
    const finish = async (gid: string, decision: Decision) =>
      (await this.finish(gid, decision)).detail;
    await this.#reportLingering(
      askMaster,
      new Map([
        ...await this.#settle(askMaster, prepared, true, finish),
        ...await this.#settle(askMaster, sessions, false, end),
      ]),
    );
  }

  /** Reports to the master the branches that two consecutive sweeps had to act on. */
  async #reportLingering(askMaster: AskMaster, tried: Map<string, string>): Promise<void> {
    const earlier = this.#tried;
    this.#tried = tried;
    // A committed branch holds no rows, and the ledger may have dropped its outcome. Under load,
    // each sweep meets some that have committed since it listed them, which is no reason to hurry.
    await Promise.all(Array.from(tried.keys(), async (gid) => {
      if (await this.#isCommitted(gid)) tried.delete(gid);
    }));
    const sessions = [...tried].filter(([gid]) => earlier.has(gid)).slice(0, TX_BATCH)
      .map(([gid, detail]) => ({ gid, detail }));
    if (sessions.length === 0 && !this.#hasReported) return;
    this.#hasReported = sessions.length > 0;
    await askMaster({ op: "lingering", resource: this.#name, sessions });
  }

  /** Acts on the decided branches that the coordinator is not finishing. Returns the results. */
  async #settle(
    askMaster: AskMaster,
    listed: string[],
    isPrepared: boolean,
    act: (gid: string, decision: Decision) => Promise<string>,
  ): Promise<Map<string, string>> {
    const results = new Map<string, string>();
    const gids = [...new Set(listed)].filter(parseGid);
    while (gids.length > 0) {
      const branches = gids.splice(0, TX_BATCH).map((gid) => ({ gid, resource: this.#name }));
      const verdicts = await askMaster({ op: "judge", branches, isPrepared });
      await Promise.all(branches.map(async ({ gid }, index) => {
        const verdict = verdicts[index];
        if (verdict !== "commit" && verdict !== "abort") return;
        results.set(gid, await act(gid, verdict).catch(messageOf));
      }));
    }
    return results;
  }

  async #prune(askMaster: AskMaster): Promise<void> {
    for (let after = "";;) {
      const gids = await this.resource.markers(after, OUTCOME_MS);
      if (gids.length === 0) return;
      const obsolete = await askMaster({ op: "obsolete", gids });
      if (obsolete.length > 0) await this.resource.deleteMarkers(obsolete);
      after = gids.at(-1) as string;
    }
  }

  #report(error: unknown): void {
    const message = messageOf(error);
    if (message === this.problem) return;
    this.problem = message;
    this.#node.events.emit({ event: "warning", code: "UNAVAILABLE", message });
  }
}

import type { Restic } from "../repository/mod.ts";
import type { DeletionGate } from "./deletion_gate.ts";

/**
 * What the master's backup tasks, such as a run or a deletion, need from `archives/`. That code
 * stores the volumes' *archives* (log files for point-in-time recovery) concurrently with the
 * tasks.
 */
export interface Archiving {
  /** A task must get its turn from this gate before it deletes anything in the repository. */
  readonly gate: DeletionGate;
  /**
   * Whether the last deletion found the repository locked, but not yet for long enough to report
   * that. A primary that is lost while it stores its archive leaves a lock, which takes half an
   * hour to become stale.
   */
  readonly isLockExpected: boolean;
  /** Notes how a deletion has ended. */
  noteDeletion(result: { wasLocked: boolean }): void;
  /** Updates the status after a deletion. If that fails, the next store of an archive does it. */
  refresh(restic: Restic): Promise<void>;
  /**
   * Stores a volume's archive now, if it has one and the cluster is not held (paused after a
   * restore).
   *
   * @returns the reason if storing has failed, or is taking long. It rejects only if `signal`
   * aborts.
   */
  flush(app: string, volume: string, signal: AbortSignal): Promise<string | undefined>;
  /** Like `flush`, for all volumes. */
  flushAll(signal: AbortSignal): Promise<void>;
}

/** The progress that a member streams to the master during a backup or restore job. */

/** How far a job is. In `replay`, it applies fetched log files, and needs no repository. */
export type JobProgress =
  | { readonly phase: "transfer"; readonly bytes: number; readonly totalBytes: number }
  | { readonly phase: "replay" };

/** The progress on the wire. */
export type ProgressChunk = [bytes: number, totalBytes: number];

/** Sent in place of `bytes` to mean the phase `replay`. */
const REPLAY_PHASE = -1;

/** Encodes progress for the job's stream. */
export function encodeProgress(progress: JobProgress): ProgressChunk {
  return progress.phase === "replay" ? [REPLAY_PHASE, 0] : [progress.bytes, progress.totalBytes];
}

/** The reverse of {@linkcode encodeProgress}. */
export function decodeProgress([bytes, totalBytes]: ProgressChunk): JobProgress {
  return bytes === REPLAY_PHASE ? { phase: "replay" } : { phase: "transfer", bytes, totalBytes };
}

import type { Json, Millis } from "../../../base/core/mod.ts";

/** What a one-phase job has committed together with its changes. */
export interface JobMarker {
  /** The handler's reply. */
  readonly result: Json;
}

/** What queues ask of the database of one-phase jobs. Every request may be repeated. */
export interface JobDatabase {
  /** Those of the jobs that have committed. It first creates the table of markers. */
  committed(request: { jobs: string[] }): Promise<string[]>;
  /** Makes sure that a delivery can no longer commit, and then reads its job's marker. */
  fence(request: { job: string; token: string }): Promise<JobMarker | null>;
  /** Like `committed`, once the sessions of all deliveries of those jobs have been ended. */
  recover(request: { jobs: string[] }): Promise<string[]>;
  /** Deletes a batch of the old markers of jobs from those epochs. Returns whether more remain. */
  prune(request: { epochs: string[]; ageMs: Millis }): Promise<boolean>;
}

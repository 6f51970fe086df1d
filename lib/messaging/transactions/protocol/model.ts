import type { Json, Millis } from "../../../base/core/mod.ts";
import type { JobEffects } from "../../queues/protocol/mod.ts";

/** Where a transaction is. Only an operator ends `in-doubt`; `hazard` has lost a branch. */
export type TxState =
  | "active"
  | "committing"
  | "committed"
  | "aborting"
  | "aborted"
  | "in-doubt"
  | "hazard";

/** How a transaction is decided. */
export type Decision = "commit" | "abort";

/** Prepared work. */
export interface PreparedBranch {
  /** Its id in the database. */
  readonly gid: string;
  /** The database; `null` for a participant's own hooks. */
  readonly resource: string | null;
  /** Where hooks keep it, if the program's workers on other members can finish it there too. */
  readonly store?: string;
}

/** Why a transaction was aborted. */
export interface AbortReason {
  /** An error code, such as `TIMEOUT` or `COMPARE_FAILED`. */
  readonly code: string;
  /** The explanation. */
  readonly message: string;
}

/** What is checked and applied together with the commit decision. */
export interface TxEffects extends JobEffects {
  /** The trace context of the jobs. The master takes it from the call; a request cannot set it. */
  traceparent?: string;
  /** Deliveries to mark done. */
  done?: { queue: string; token: string; result?: Json }[];
  /** What participants have added. The master takes it from the votes; a request cannot set it. */
  staged?: StagedEffects[];
}

/** Job operations that somebody other than the initiator has added to a transaction. */
export interface StagedEffects extends Pick<TxEffects, "jobs" | "done"> {
  /** Whose they are; absent for members and in an unsecured cluster. */
  principal?: string | undefined;
}

/** The reply to `commit`, `abort` and `resolve`. */
export interface TxOutcome {
  /** `unknown` if the transaction is in doubt, or its outcome is no longer kept. */
  outcome: "committed" | "aborted" | "unknown";
  /** Whether phase two is complete. */
  finished: boolean;
  /** Why it was aborted. */
  reason?: AbortReason | undefined;
  /** With `unknown`: the log has no record of it, and no restore can have lost one. */
  absent?: true;
  /** With `committed`: a database has lost its branch. */
  hazard?: true;
}

/** A transaction in a list. */
export interface TxSummary {
  /** Its id. */
  id: string;
  /** Its state. */
  state: TxState;
  /** The time since it began, or since one of its branches was found. */
  ageMs: Millis;
  /** The principal that began it; `null` for members and in an unsecured cluster. */
  owner: string | null;
  /** The databases in which it is known to have prepared branches. */
  resources: string[];
}

/** A transaction in full. */
export interface TxDetails extends TxSummary {
  /** The service that each participant was first called by, and its member. */
  participants: { service: string; member: string }[];
  /** Its branches, each with what was last seen of it. */
  branches: (PreparedBranch & { status: string })[];
  /** Why it was aborted. */
  reason: AbortReason | null;
  /** What it waits for. */
  waitingFor: string;
  /** What an operator should do. */
  advice: string;
}

/** Asks a participant to commit a one-phase job, and to end its branch either way. */
export type JobCommit = {
  /** The reply says whether there was a database to commit in. */
  op: "commit-job";
  /** The branch. */
  branch: string;
  /** The only database that the branch may have. */
  resource: string;
  /** The job's id. */
  job: string;
  /** The job's result: JSON in UTF-8, in hexadecimal. */
  result: string;
  /** What the node reads from `FINGERPRINTS` in that database. */
  fingerprint: string;
};

/** What a node asks of a participant. `release` drops its connections without finishing. */
export type BranchRequest = {
  /** What to do. */
  op: "prepare" | Decision | "release";
  /** The branch. */
  branch: string;
};

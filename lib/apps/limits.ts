/** The bounds of deploys, each with its unit and rationale. */
import type { Millis } from "../core/mod.ts";

/** Applications in a cluster. Every member that accepts deploys reports on each. */
export const APPS = 64;
/** Bytes of all records when a deploy starts. etcd stores them in one value, of at most 1.5 MiB. */
export const TABLE_BYTES = 1_000_000;
/** Releases to roll back to, including the live one. Each takes a directory on every member. */
export const KEPT_RELEASES = 5;
/** Rollouts kept for each application, so that a client sees how its own ended after the next. */
export const KEPT_ROLLOUTS = 3;
/** Lines of output kept for a failure: a stack trace fits. */
export const OUTPUT_LINES = 30;
/** Characters of each such line, and of a member's problem. */
export const LINE_CHARACTERS = 240;
/** Characters of a failure's message. */
export const FAILURE_CHARACTERS = 1_000;

/** How long the master holds a member's report while it has nothing new for that member. */
export const SYNC_WAIT_MS: Millis = 4_000;
/** The pause before a member reports again after an error, and the first pause of quick retries. */
export const SYNC_RETRY_MS: Millis = 250;
/** The silence after which a rollout goes on without a member: it has missed three reports. */
export const SILENT_MS: Millis = 15_000;
/** How often the master checks its time limits. */
export const TICK_MS: Millis = 1_000;
/** The limit for one request to the master, or to the queues: it covers an election. */
export const REQUEST_MS: Millis = 10_000;
/** How long a step retries a transient error, such as a source or key holder that restarts. */
export const TRANSIENT_MS: Millis = 15_000;

/** The default limit for `install` and for `migrate`. */
export const HOOK_MS: Millis = 600_000;
/** From SIGTERM to SIGKILL, for a hook that is stopped. */
export const HOOK_GRACE_MS: Millis = 5_000;
/** The limit for a step, in addition to its hook's and trial's: 1 GiB takes as long at 5 Mbit/s. */
export const STEP_MS: Millis = 1_800_000;
/** How long a rollout waits for a member that may not vote, which must not block deploys. */
export const UNTRUSTED_STEP_MS: Millis = 120_000;
/** The first pause before a member tries again to catch up. */
export const CATCH_UP_MS: Millis = 2_000;
/** The longest such pause. Each attempt may run `install`, and start programs that fail. */
export const LONGEST_CATCH_UP_MS: Millis = 120_000;
/** Outcomes of steps that a member remembers for each application: those of several rollouts. */
export const KEPT_OUTCOMES = 16;
/** Installed releases that a member reports: those kept, a failed, a new and a running one, twice. */
export const KEPT_INSTALLS = 16;
/** Characters of a member's tags in its report: more than gossip carries. */
export const TAGS_CHARACTERS = 16_384;

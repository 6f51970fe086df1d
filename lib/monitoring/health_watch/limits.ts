/** The pace of the master's watch. */

/** Milliseconds between surveys while something is down or somebody looks: as often as alerts. */
export const SURVEY_MS = 5_000;
/** Milliseconds between surveys, per application: a large cluster must not keep the master busy. */
export const SURVEY_MS_PER_APP = 50;
/** Milliseconds between surveys that only wait for a problem to end: counters stay sampled. */
export const SLOW_SURVEY_MS = 60_000;
/** Milliseconds for which a request keeps the watch awake: longer than between two scrapes. */
export const AWAKE_MS = 120_000;
/** Milliseconds for a member's answer, so that a silent one does not delay the next survey. */
export const SURVEY_CALL_MS = 3_000;
/** Milliseconds for the master's memory, after which a member still has time to send its copy. */
export const MEMORY_CALL_MS = 1_000;

/** Milliseconds that a sandbox's programs get to exit. Its state is discarded, so this is short. */
export const SANDBOX_DRAIN_MS = 1_000;
/** Milliseconds between checks whether the programs are ready: each test waits for one. */
export const READY_POLL_MS = 10;
/** Milliseconds between SIGTERM and SIGKILL for the programs of a node that has died. */
export const ORPHAN_STOP_MS = 2_000;

import type { Millis } from "../../core/mod.ts";

/** Hosts in one command line. Each probes all others. */
export const NAMED_HOSTS = 64;
/** Hosts that are worked on at once: a jump host's sshd drops logins beyond ten. */
export const PARALLEL_HOSTS = 8;
/** System packages in a cluster's list: far more than a few applications need. */
export const SYSTEM_PACKAGES = 256;
/** For an ordinary step, which may first wait for the step of an interrupted command. */
export const STEP_MS: Millis = 600_000;
/** For an upload or `apt-get`: 44 MB for each of eight hosts at 1 Mbit/s. */
export const TRANSFER_MS: Millis = 3_600_000;
/** For a node to start, and again to become healthy, unless `--timeout` is given. */
export const START_MS: Millis = 120_000;
/** For one request to the cluster, which may first open an SSH connection. */
export const REQUEST_MS: Millis = 30_000;
/** Between attempts to reach a cluster that is starting or electing a master. */
export const RETRY_MS: Millis = 500;
/** Between two restarts: HAProxy's default checks take a server back after 4 s. */
export const SETTLE_MS: Millis = 5_000;
/** How long the listeners of a port check outlive an interrupted command. */
export const PROBE_SECONDS = 120;
/** How far a host's clock may be from ours: members warn from one minute. */
export const CLOCK_SKEW_MS: Millis = 60_000;
/** Free space for a build: the package, its files, and a copy of a compiled binary. */
export const BUILD_MEBIBYTES = 300;

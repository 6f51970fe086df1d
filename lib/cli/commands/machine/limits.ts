/** Hosts in one command line. Each probes all others. */
export const NAMED_HOSTS = 64;
/** Hosts that are worked on at once: a jump host's sshd drops logins beyond ten. */
export const PARALLEL_HOSTS = 8;
/** System packages in a cluster's list: far more than a few applications need. */
export const SYSTEM_PACKAGES = 256;
/** Milliseconds for an ordinary step, which may first wait for that of an interrupted command. */
export const MACHINE_STEP_MS = 600_000;
/** Seconds for a host to read a backup's state: it gives up before `MACHINE_STEP_MS` ends. */
export const RESTORE_SECONDS = 540;
/** Milliseconds for an upload or `apt-get`: 44 MB for each of eight hosts at 1 Mbit/s. */
export const MACHINE_TRANSFER_MS = 3_600_000;
/** Milliseconds for a node to start, and again to become healthy, unless `--timeout` is given. */
export const MACHINE_START_MS = 120_000;
/** Milliseconds after the first line on a host's images. Each further pause is twice as long. */
export const MACHINE_PROGRESS_MS = 30_000;
/** Milliseconds of the longest such pause, so that a long transfer still shows movement. */
export const MACHINE_PROGRESS_MAX_MS = 300_000;
/** Milliseconds for a drain, a boot or the catching up after it: firmware can take ten minutes. */
export const MACHINE_BOOT_MS = 900_000;
/** Milliseconds between logins to a booting host: `ufw limit` blocks the sixth within 30 s. */
export const MACHINE_BOOT_POLL_MS = 7_000;
/** Milliseconds for one request to the cluster, which may first open an SSH connection. */
export const MACHINE_REQUEST_MS = 30_000;
/** Milliseconds between attempts to reach a cluster: about one election. */
export const MACHINE_RETRY_MS = 500;
/** Milliseconds between two restarts: HAProxy's default checks take a server back after 4 s. */
export const MACHINE_SETTLE_MS = 5_000;
/** Milliseconds from a drain to the removal: those checks drop a server after 6 s. */
export const MACHINE_DRAINED_MS = 10_000;
/** Milliseconds of age up to which a standby still gets rounds: slow ones are 100 s apart. */
export const MACHINE_STANDBY_AGE_MS = 120_000;
/** Seconds that the listeners of a port check last, in case the command is interrupted. */
export const PROBE_SECONDS = 120;
/** Milliseconds for this computer to reach a host's port: enough for three TCP attempts. */
export const PROBE_CONNECT_MS = 4_000;
/** Milliseconds that a host's clock may be from ours: members warn from one minute. */
export const MACHINE_CLOCK_SKEW_MS = 60_000;
/** Free space for a build: the package, its files, and a copy of a compiled binary. */
export const BUILD_MEBIBYTES = 300;

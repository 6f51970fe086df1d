/** Seconds for a host to answer, unless the user configured that. Prompts do not count. */
export const SSH_CONNECT_SECONDS = 10;
/** Seconds between keepalives, unless configured. `ssh` gives up after three without a reply. */
export const SSH_KEEPALIVE_SECONDS = 5;
/** Characters kept from the end of a process's output: far more than any reply that is parsed. */
export const SSH_OUTPUT_CHARACTERS = 1_048_576;
/** Milliseconds to wait for stderr after an exit. A `ProxyCommand` may keep the pipe open. */
export const SSH_STDERR_WAIT_MS = 500;
/** Milliseconds for a direct connection before `ssh` starts too: a handshake across the world. */
export const SSH_FALLBACK_MS = 1_000;
/** Milliseconds instead if the last command needed SSH, since every command then pays it. */
export const SSH_QUICK_FALLBACK_MS = 100;
/** Milliseconds added to a dial's timeout, for `ssh` to start and perhaps to authenticate. */
export const SSH_DIAL_MS = 8_000;
/** Milliseconds for `ssh` to connect where nobody should wait, as in shell completion. */
export const SSH_BATCH_MS = 2_000;

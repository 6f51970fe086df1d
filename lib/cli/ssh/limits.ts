/** Seconds for a host to answer, unless the user configured that. Prompts do not count. */
export const SSH_CONNECT_SECONDS = 10;
/** Seconds between keepalives, unless configured. `ssh` gives up after three without a reply. */
export const SSH_KEEPALIVE_SECONDS = 5;
/** Characters kept from the end of a process's output: far more than any reply that is parsed. */
export const SSH_OUTPUT_CHARACTERS = 1_048_576;
/** Milliseconds to wait for stderr after an exit. A `ProxyCommand` may keep the pipe open. */
export const SSH_STDERR_WAIT_MS = 500;

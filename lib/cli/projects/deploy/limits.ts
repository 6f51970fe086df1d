/** Applications that a project prepares or rolls out at once: a member allows only four pulls. */
export const APPS_AT_ONCE = 3;
/** Milliseconds for which the commit of a moved database is retried: several elections. */
export const REDIRECT_OUTAGE_MS = 60_000;
/** Hosts that a replicated service needs to fail over: with two, writes stop if either fails. */
export const REPLICATED_HOSTS = 3;

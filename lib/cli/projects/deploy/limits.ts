/** Applications that a project prepares at once: a member allows only four pulls. */
export const APPS_AT_ONCE = 3;
/** Hosts that a replicated service needs to fail over: with two, writes stop if either fails. */
export const REPLICATED_HOSTS = 3;

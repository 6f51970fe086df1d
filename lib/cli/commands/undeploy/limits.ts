/** Milliseconds that a purge waits for the master's or a database server's list: it may be busy. */
export const LIST_MS = 30_000;
/** Milliseconds that a plain undeploy waits for those lists: the master gives a member 4 s. */
export const QUICK_LIST_MS = 5_000;
/** Milliseconds for the connections of stopped programs to end, which is normally immediate. */
export const DISCONNECT_MS = 5_000;
/** Milliseconds between checks for those connections. Each starts a script on the server. */
export const DISCONNECT_CHECK_MS = 1_000;
/** Milliseconds for the master's part of a purge, in which each volume may wait for a member. */
export const PURGE_MS = 120_000;
/** Users of a shared database or server that are named, so that the reason stays readable. */
export const NAMED_USERS = 3;
/** Applications whose data is listed at once: each starts a script on every database server. */
export const INVENTORIES_AT_ONCE = 4;

/** Milliseconds between looks at the proxy's status: as often as it reports. */
export const PEERS_TICK_MS = 250;
/** Milliseconds for a member to say how its proxy is reached, including a new connection. */
export const CONTACT_CALL_MS = 3_000;
/** Milliseconds between such questions about an unreachable proxy: as between its probes. */
export const CONTACT_RETRY_MS = 500;
/** Milliseconds in which a pin must be confirmed once the trusted CAs change: three attempts. */
export const CONTACT_CONFIRM_MS = 10_000;
/** Milliseconds that a deploy waits for the proxies to reach each other: a start and a probe. */
export const PORT_CHECK_MS = 6_000;
/** Milliseconds until an unreachable proxy port is reported: a failed member is dead by then. */
export const PORT_PROBLEM_MS = 15_000;
/** Problems with proxy ports that one member reports. More would have the same cause. */
export const PORT_PROBLEMS = 4;
/** Characters of each: two names, an address and a reason. */
export const PORT_PROBLEM_CHARACTERS = 600;
/** Milliseconds for which a member that stopped gracefully is expected back, as in an upgrade. */
export const MEMBER_RETURN_MS = 30_000;

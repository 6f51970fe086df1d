/**
 * The details of the refusal of a secret that needs isolation. A member of 0.8.0 says that it
 * isolates only after it has got these.
 */
export const ASK_AGAIN_IF_ISOLATED = { needsIsolation: true } as const;

/** The secrets that a replica of 0.8.0 takes. It would refuse a write of more, and so diverge. */
export const PREVIOUS_SECRETS = 1_024;

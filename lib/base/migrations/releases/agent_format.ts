/**
 * Up to 0.8.0, a member added 2 to the format of its saved state while that held a placement or
 * maintenance, and 8 while it held a redirect or a pause. 0.9.0 adds 4 while it holds what
 * 0.8.0 must refuse. The contents have the same form.
 */
const ADDED: readonly number[] = [2, 4, 8, 10];

/** The format of a member's saved applications: 1 or 2, unless it is unknown. */
export function upgradedAgentFormat(stored: unknown): unknown {
  return [1, 2].find((format) => ADDED.some((added) => stored === format + added)) ?? stored;
}

/** A leave that ends within this time did not wait for its drain timeout of 9 s or more. */
export const BEFORE_DRAIN_TIMEOUT_MS = 8_000;

import type { SealRecord } from "../../../lib/cluster/security/mod.ts";

/** A stand-in for `VoterKeys`, less its `authority`. It encodes, and does not encrypt. */
export const FAKE_KEYS = {
  refresh() {},
  store() {},
  has: () => true,
  create: () => ({ seal: crypto.randomUUID() }),
  encrypt: ({ seal }: SealRecord, text: string, context: string) => btoa(seal + context + text),
  decrypt: ({ seal }: SealRecord, sealed: string, context: string) =>
    atob(sealed).split(seal + context)[1],
};

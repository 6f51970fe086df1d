import { messageOf, type Millis } from "../../../base/core/mod.ts";

const NETWORK_FAULTS: readonly { pattern: RegExp; reason: string }[] = [
  { pattern: /refused/i, reason: "the connection was refused" },
  { pattern: /dns error|lookup|ENOTFOUND|EAI_AGAIN/i, reason: "its host name does not resolve" },
  {
    pattern: /certificate|UnknownIssuer/i,
    reason: "its certificate is not trusted: for a private CA, give --ca",
  },
  {
    pattern: /\btls\b|\bssl|corrupt message/i,
    reason: "the TLS handshake failed: check the scheme and the port",
  },
  { pattern: /unreach/i, reason: "there is no route to its host" },
];

/**
 * Why an alert could not be delivered to a channel. It is safe to log: it has neither the text of
 * the original error nor a `cause`, since those may quote the URL with its credentials.
 */
export class DeliveryError extends Error {
  /** How long the server asked us to wait; 0 if it did not. */
  readonly retryAfterMs: Millis;
  /** Whether the server objects to this message, and may accept others. */
  readonly isRejected: boolean;

  /** `reason` is a clause in lower case. */
  constructor(reason: string, details: { retryAfterMs?: Millis; isRejected?: boolean } = {}) {
    super(reason);
    this.retryAfterMs = details.retryAfterMs ?? 0;
    this.isRejected = details.isRejected ?? false;
  }

  /** Converts any error, replacing its text with one of a few fixed reasons. */
  static from(error: unknown): DeliveryError {
    if (error instanceof DeliveryError) return error;
    const text = `${messageOf(error)} ${error instanceof Error ? messageOf(error.cause) : ""}`;
    const known = NETWORK_FAULTS.find(({ pattern }) => pattern.test(text));
    return new DeliveryError(known?.reason ?? "the connection failed");
  }
}

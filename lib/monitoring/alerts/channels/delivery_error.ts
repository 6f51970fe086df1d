import { messageOf, type Millis } from "../../../base/core/mod.ts";

const NETWORK_FAULTS: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/refused/i, "the connection was refused"],
  [/dns error|lookup|ENOTFOUND|EAI_AGAIN/i, "its host name does not resolve"],
  [/certificate|UnknownIssuer/i, "its certificate is not trusted: for a private CA, give --ca"],
  [/\btls\b|\bssl|corrupt message/i, "the TLS handshake failed: check the scheme and the port"],
  [/unreach/i, "there is no route to its host"],
];

/** Why a channel did not accept a message. It has nothing of the URL, and no `cause`. */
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

  /** Classifies any error. */
  static from(error: unknown): DeliveryError {
    if (error instanceof DeliveryError) return error;
    const text = `${messageOf(error)} ${error instanceof Error ? messageOf(error.cause) : ""}`;
    const known = NETWORK_FAULTS.find(([pattern]) => pattern.test(text));
    return new DeliveryError(known?.[1] ?? "the connection failed");
  }
}

/**
 * The pure rules of a secured cluster, without cryptography, clocks or randomness.
 *
 * | owns                                    | file                   |
 * |-----------------------------------------|------------------------|
 * | verifying a peer's certificates         | `judge.ts`             |
 * | the token format                        | `token.ts`             |
 * | records of CAs, tokens and certificates | `table_records.ts`     |
 * | the tokens that a removed host keeps    | `host_tokens.ts`       |
 * | roles and their rules                   | `permissions.ts`       |
 * | rate limiting certificate requests      | `queued_rate_limit.ts` |
 * | what an admin may ask                   | `operations/`          |
 * | limits                                  | `limits.ts`            |
 *
 * @module
 */
export * from "./host_tokens.ts";
export * from "./judge.ts";
export * from "./limits.ts";
export * from "./permissions.ts";
export * from "./table_records.ts";
export * from "./token.ts";
export * from "./queued_rate_limit.ts";

/** The service through which operators manage tokens, roles and the CA. */
export const SECURITY_SERVICE = "muster.security";

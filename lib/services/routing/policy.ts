import {
  CALL_TIMEOUT_MAX_MS,
  ClusterError,
  isInteger,
  isJsonObject,
  type Millis,
  nearestOf,
} from "../../core/mod.ts";
import { type Balance, BALANCES } from "./balancer.ts";
import { TRIES } from "./limits.ts";

/** How a service is called by everybody in the cluster, unless a call itself says otherwise. */
export interface ServicePolicy {
  /** When a call is given up. Default 5,000. */
  readonly timeoutMs?: Millis;
  /** How calls are spread over the members. Default `least`. */
  readonly balance?: Balance;
  /** How often a call is made again that may have been done, if it is idempotent. Default 2. */
  readonly retries?: number;
  /** Whether its calls are harmless when they are done twice. Default false. */
  readonly idempotent?: boolean;
  /** `null`: members at which it fails are called all the same. */
  readonly breaker?: null;
}

/** What a service without a policy has. */
export const NO_POLICY: ServicePolicy = {};

/** What each field has to be, in words, and whether something is that. */
const FIELDS: Readonly<Record<string, readonly [string, (value: unknown) => boolean]>> = {
  timeoutMs: [
    `1 to ${CALL_TIMEOUT_MAX_MS} milliseconds`,
    (value) => isInteger(value, 1, CALL_TIMEOUT_MAX_MS),
  ],
  balance: [`one of ${BALANCES.join(", ")}`, (value) => BALANCES.includes(value as Balance)],
  retries: [`0 to ${TRIES}`, (value) => isInteger(value, 0, TRIES)],
  idempotent: ["true or false", (value) => typeof value === "boolean"],
  breaker: ["null, which switches it off", (value) => value === null],
};

/**
 * Reads what somebody wants to be a policy.
 *
 * @throws {ClusterError} `BAD_REQUEST` that names the field and what it has to be, or the nearest
 * one that there is.
 */
export function checkPolicy(value: unknown): ServicePolicy {
  if (!isJsonObject(value)) throw wrong('A policy must be an object, like {"timeoutMs": 2000}');
  for (const name of Object.keys(value)) {
    if (Object.hasOwn(FIELDS, name)) continue;
    const meant = nearestOf(name, Object.keys(FIELDS));
    const known = meant === undefined
      ? `there are ${Object.keys(FIELDS).join(", ")}`
      : `did you mean "${meant}"?`;
    throw wrong(`A policy has no field "${name}": ${known}`);
  }
  return readPolicy(value);
}

/**
 * Reads a policy that was set, perhaps by a later version: fields that are not known here mean
 * nothing.
 *
 * @throws {ClusterError} `BAD_REQUEST` that names the field which is not what it has to be.
 */
export function readPolicy(value: unknown): ServicePolicy {
  if (!isJsonObject(value)) throw wrong("It is not an object");
  const policy: Record<string, unknown> = {};
  for (const [name, [rule, isRight]] of Object.entries(FIELDS)) {
    const given = value[name];
    if (given === undefined) continue;
    if (!isRight(given)) throw wrong(`"${name}" of a policy must be ${rule}`);
    policy[name] = given;
  }
  return policy;
}

function wrong(message: string): ClusterError {
  return new ClusterError("BAD_REQUEST", message);
}

import { ClusterError, type NodeId } from "../../base/core/mod.ts";
import {
  missingText,
  type MissingVoters,
  noMasterText,
  type PaceAdvice,
  type VoterName,
} from "../consensus/mod.ts";
import { noLeader } from "./access/mod.ts";

/**
 * The error for a request that found no leader.
 *
 * @param kept which data directory has the latest state, if that matters for recovery.
 * @param pace advice for when round trips are too long for the timing profile.
 */
export function noQuorum(
  missing: MissingVoters,
  cause: unknown,
  kept?: string,
  pace?: PaceAdvice,
): ClusterError {
  const names = [...missing.silent, ...missing.left, ...missing.away ?? []];
  if (names.length === 0 && cause instanceof ClusterError && cause.code === "UNREACHABLE") {
    // No voter is missing, so only this node has lost the master.
    const reason = `This node cannot reach the master: ${cause.message}`;
    return new ClusterError("NO_QUORUM", reason, { cause, details: { missing: [] } });
  }
  const what = kept === undefined ? "" : `; ${kept}`;
  const who = noMasterText(missing, undefined, pace?.text);
  return noLeader(cause, `: ${who}${what}`, {
    missing: names.map(({ name }) => name),
    ...roundTripOf(pace),
  });
}

/**
 * The error for a request that timed out on a leader that no majority has responded to since the
 * request arrived. It may remain leader, if the `silent` voters are merely slow.
 */
export function unheardLeader(
  silent: readonly VoterName[],
  cause: unknown,
  pace?: PaceAdvice,
  stalls: readonly string[] = [],
): ClusterError {
  const advice = pace === undefined ? stalls : [pace.text];
  const who = [missingText({ silent, left: [] }), ...advice].join("; ");
  return new ClusterError(
    "NO_QUORUM",
    `No majority of the voters has answered the master since the request came: ${who}`,
    { cause, details: { missing: silent.map(({ name }) => name), ...roundTripOf(pace) } },
  );
}

/** The error for a request that timed out because the leader is too far away. */
export function distantLeader(pace: PaceAdvice, cause: unknown): ClusterError {
  return new ClusterError("TIMEOUT", `The master did not answer in time; ${pace.text}`, {
    cause,
    details: roundTripOf(pace),
  });
}

function roundTripOf(pace: PaceAdvice | undefined): { roundTripMs?: number } {
  return pace === undefined ? {} : { roundTripMs: Math.round(pace.roundTripMs) };
}

/**
 * The error for a request that the leader's version does not support. It is retryable, since the
 * leader may be replaced or upgraded.
 */
export function olderLeader(name: string, request: string): ClusterError {
  return new ClusterError(
    "NOT_READY",
    `The master, ${name}, does not support "${request}": it runs an older version; upgrade it, ` +
      "or remove it",
    { details: { missing: [name] } },
  );
}

/** Adds node names to the error for a table that some nodes lack. Other errors pass through. */
export function namingOlder(
  error: unknown,
  table: string,
  nameOf: (node: NodeId) => string,
): unknown {
  const missing = error instanceof ClusterError && error.code === "NOT_READY" &&
    error.details?.["missing"];
  if (!Array.isArray(missing)) return error;
  const names = missing.map((node: NodeId) => nameOf(node));
  return new ClusterError(
    "NOT_READY",
    `Every voter and learner must support the table "${table}", and ${names.join(", ")} has not ` +
      "confirmed that: it runs an older version, or has not answered; start it with this " +
      "version, or remove it",
    { cause: error, details: { table, missing: names } },
  );
}

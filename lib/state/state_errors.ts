import { ClusterError, type NodeId } from "../core/mod.ts";
import {
  missingText,
  type MissingVoters,
  noMasterText,
  type PaceAdvice,
  type VoterName,
} from "../consensus/mod.ts";
import { noLeader } from "./access/mod.ts";

/**
 * The error of a request for which no leader was found.
 *
 * @param missing the voters that are not there.
 * @param kept which data folder has the latest state, where that decides how to go on.
 * @param pace what to do when the members are too far apart for the timing.
 */
export function noQuorum(
  missing: MissingVoters,
  cause: unknown,
  kept?: string,
  pace?: PaceAdvice,
): ClusterError {
  const names = [...missing.silent, ...missing.left, ...missing.away ?? []];
  if (names.length === 0 && cause instanceof ClusterError && cause.code === "UNREACHABLE") {
    // Nobody else misses it.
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
 * The error of a request whose caller's time is over, at a leader that no majority has answered
 * since the request came. It may go on leading: a voter that is only slow is missed for a moment.
 *
 * @param silent the voters that have not answered.
 * @param pace what to do when the members are too far apart for the timing.
 */
export function unheardLeader(
  silent: readonly VoterName[],
  cause: unknown,
  pace?: PaceAdvice,
): ClusterError {
  const advice = pace === undefined ? "" : `; ${pace.text}`;
  const who = `${missingText({ silent, left: [] })}${advice}`;
  return new ClusterError(
    "NO_QUORUM",
    `No majority of the voters has answered the master since the request came: ${who}`,
    { cause, details: { missing: silent.map(({ name }) => name), ...roundTripOf(pace) } },
  );
}

/** The error of a request that its leader did not answer in time, where that is too far away. */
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
 * The error of a request that the leader's version does not know. It may pass: the next leader, or
 * this one once it is started with a later version, may well know it.
 */
export function olderLeader(name: string, request: string): ClusterError {
  return new ClusterError(
    "NOT_READY",
    `The master, ${name}, does not support "${request}": it runs an older version; upgrade it, ` +
      "or remove it",
    { details: { missing: [name] } },
  );
}

/**
 * The error of a command whose table some node does not have, with the names of those nodes; any
 * other error as it is.
 */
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

import {
  type Address,
  ClusterError,
  type ClusterId,
  formatAddress,
  isId,
  type Link,
  type Message,
  type Millis,
  type Ports,
  sleep,
} from "../../base/core/mod.ts";
import { type JoinAnswer, JoinMachine } from "./join_machine.ts";
import { type JoinPlan, joinRound, reasonOf } from "./join_round.ts";
import { type LeaderInfo, parseLeadership } from "../consensus/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { hasNames, isOfVoter, resolveAll, type ResolvedAddress } from "../../base/transport/mod.ts";

/**
 * Tries the addresses until one admits this node, by the rules of `join_machine.ts`. Names are
 * resolved again for each round.
 *
 * @returns whether the node was admitted; `false` also if it was stopped meanwhile.
 * @throws {ClusterError} the cluster's refusal, `NO_CLUSTER` if it was not ready in time, or
 * `NOT_PERMITTED` if a required address may not be dialled.
 */
export async function joinCluster(ports: Ports, given: JoinPlan): Promise<boolean> {
  const { clock } = ports;
  const begunAt = clock.now();
  const machine = new JoinMachine(given.id, given.addresses, given.otherwise, begunAt);
  const silentSince = new Map<number, Millis>();
  do {
    const resolved = hasNames(ports, given.addresses)
      ? await resolveAll(ports, given.addresses)
      : given.addresses;
    const { addresses, ...terms } = machine.beginRound(resolved, clock.now());
    if (terms.before.length === 0) silentSince.clear();
    const plan = { ...given, addresses };
    const answers = await joinRound(ports, plan, { ...terms, silentSince });
    const verdict = machine.endRound(answers, clock.now());
    if (verdict.type !== "joined" && plan.isOver()) return false;
    switch (verdict.type) {
      case "joined":
        return true;
      case "nobody":
        return false;
      case "refused":
        throw verdict.error;
      case "forbidden":
        throw notPermitted(plan, answers);
      case "too-late":
        throw notLetIn(plan, answers, clock.now() - begunAt);
      case "again":
        if (verdict.busy) tellBusy(plan, verdict.busy.at, verdict.busy.leftMs);
        await sleep(clock, verdict.pauseMs);
    }
  } while (!given.isOver());
  return false;
}

/** Tells the user early how long the wait for a busy address may take. */
function tellBusy(plan: JoinPlan, at: number, leftMs: Millis): void {
  if (plan.otherwise === "ask-again") return;
  const address = formatAddress(plan.addresses[at] as Address);
  const seconds = Math.round(leftMs / 1_000);
  const { unresolved }: ResolvedAddress = plan.addresses[at] as Address;
  const message = unresolved !== undefined
    ? `waiting up to ${seconds} s for the name to resolve`
    : plan.otherwise === "found"
    ? `it may be a busy member, so no new cluster is created for up to ${seconds} s; if it is ` +
      "not, stop it, or start this node without its address"
    : `it may be a busy member; retrying for up to ${seconds} s`;
  plan.attempted(address, false, message);
}

/**
 * The error for a node that found no cluster to join.
 *
 * @param tried the last outcome at each address.
 * @param former members of the cluster that it left, ignored because it was given other addresses.
 */
export function noCluster(
  join: readonly Address[],
  tried: ReadonlyMap<string, string>,
  former: readonly string[],
): ClusterError {
  const reasons = [...tried].map(([address, reason]) => `${address} (${reason})`);
  const problem = reasons.length === 0
    ? "No member address was given to join through"
    : `No cluster answered at ${reasons.join(", ")}`;
  const before = former.length === 0
    ? ""
    : `; the cluster that this node left is at ${former.join(", ")}`;
  return new ClusterError(
    "NO_CLUSTER",
    `${problem}${before}; specify a running member with --clusterip HOST:PORT, or become the ` +
      "master of a new cluster with --makeMasterOnError",
    { details: { tried: join.map(formatAddress) } },
  );
}

/** Treats a cluster that can never elect a master as absent, so that a new one may be created. */
export function falseIfAbandoned(error: unknown): false {
  if (error instanceof ClusterError && error.code === "NO_QUORUM") return false;
  throw error;
}

/** The error for a node that forbidden addresses block. */
function notPermitted(plan: JoinPlan, answers: readonly JoinAnswer[]): ClusterError {
  const where = answers.flatMap((answer, at) =>
    answer.outcome === "not-asked"
      ? [`${formatAddress(plan.addresses[at] as Address)} (${answer.reason})`]
      : []
  );
  const what = plan.otherwise === "fail"
    ? "Cannot connect to"
    : "Cannot tell whether there is a cluster at";
  return new ClusterError("NOT_PERMITTED", `${what} ${where.join(", ")}`);
}

/** The error for a node that was not admitted in time. */
function notLetIn(plan: JoinPlan, answers: readonly JoinAnswer[], withinMs: Millis): ClusterError {
  const reasons = answers.map((answer, at) =>
    `${formatAddress(plan.addresses[at] as Address)} (${reasonOf(answer)})`
  );
  return new ClusterError(
    "NO_CLUSTER",
    `No cluster accepted this node within ${Math.round(withinMs)} ms: ${reasons.join(", ")}`,
  );
}

/** The parsed reply to a join. */
export interface Joined {
  cluster: ClusterId;
  leadership: LeaderInfo;
  members: unknown[];
}

const UNKNOWN: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };

/**
 * Parses a `joined` reply. Membership validates the records in it. Leader information is trusted
 * only if `link` is to a member that may vote; otherwise a voter will send it soon.
 *
 * @throws {ClusterError} `BAD_MESSAGE` if it is malformed.
 */
export function parseJoined(message: Message, link: Pick<Link, "standing">): Joined {
  const { cluster, members } = message;
  const leadership = parseLeadership(message);
  if (!isId(cluster) || leadership === undefined || !Array.isArray(members)) {
    throw new ClusterError(
      "BAD_MESSAGE",
      'A "joined" needs "cluster", "master", "term", "voters", "learners" and "members"',
    );
  }
  return { cluster, leadership: isOfVoter(link) ? leadership : UNKNOWN, members };
}

/** Throws `SHUTTING_DOWN` if the node was stopped while it was joining. */
export function checkJoining({ phase }: Pick<NodeContext, "phase">): void {
  if (phase === "joining") return;
  throw new ClusterError("SHUTTING_DOWN", "Told to leave while joining", { retryable: false });
}

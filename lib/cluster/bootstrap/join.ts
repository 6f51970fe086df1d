import {
  type Address,
  backoffMs,
  ClusterError,
  type ClusterId,
  DIAL_MS,
  formatAddress,
  isId,
  JOIN_MS,
  type Link,
  type Message,
  type Millis,
  type NodeId,
  type Ports,
  sleep,
} from "../../base/core/mod.ts";
import { JOIN_BACK_OFF_MS, JOIN_BUSY_MS, JOIN_ROUNDS } from "./limits.ts";
import { type JoinAnswer, type JoinPlan, joinRound, reasonOf } from "./join_round.ts";
import { type LeaderInfo, parseLeadership } from "../consensus/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { hasNames, isOfVoter, resolveAll, type ResolvedAddress } from "../../base/transport/mod.ts";

/**
 * Tries the addresses in rounds until one admits this node. How long depends on the replies:
 * - Nothing listens anywhere: `JOIN_ROUNDS` rounds.
 * - No reply, or "not yet" from a node that is itself joining: until `JOIN_MS`.
 * - A connection is accepted but silent, as on a busy machine: until `JOIN_BUSY_MS`, with growing
 *   timeouts. Names are resolved in each round, and one that does not resolve counts as busy.
 *
 * If several would-be founders find only each other, the one with the smallest id creates the
 * cluster. None is created while a member might exist unseen: while an address may not be dialled,
 * DNS fails, or a busy address has not used up `JOIN_BUSY_MS`.
 *
 * This does not use `retry`, because the next step depends on all of a round's replies together.
 *
 * @returns whether the node was admitted; `false` also if it was stopped meanwhile.
 * @throws {ClusterError} the cluster's refusal, `NO_CLUSTER` if it was not ready in time, or
 * `NOT_PERMITTED` if a required address may not be dialled.
 */
export async function joinCluster(ports: Ports, given: JoinPlan): Promise<boolean> {
  let plan = given;
  const begunAt = ports.clock.now();
  const founds = plan.otherwise === "found";
  const silentSince = new Map<number, Millis>();
  let giveUpAt = begunAt + JOIN_MS;
  let patienceMs = DIAL_MS;
  let isAnyoneBusy = false;
  const leftMs = () => Math.max(1, giveUpAt - ports.clock.now());
  let emptyRounds = 0;
  let answers: readonly JoinAnswer[] = [];
  for (let round = 0; true; round++) {
    const addresses: readonly ResolvedAddress[] = hasNames(ports, given.addresses)
      ? await resolveAll(ports, given.addresses)
      : given.addresses;
    const isNewList = keyOf(addresses) !== keyOf(plan.addresses);
    if (isNewList) {
      plan = { ...given, addresses };
      answers = [];
      silentSince.clear();
    }
    const terms = {
      withinMs: isNewList ? Math.max(leftMs(), JOIN_MS) : leftMs(),
      patienceMs,
      silentSince,
      before: answers,
    };
    answers = await joinRound(ports, plan, terms);
    if (answers.some(({ outcome }) => outcome === "joined")) return true;
    if (plan.isOver()) return false;
    for (const answer of answers) if (answer.outcome === "refused") throw answer.error;
    const isAnyoneThere = answers.some(({ outcome }) => outcome === "not-yet");
    const barred = notPermitted(plan, answers);
    if (barred !== undefined && !isAnyoneThere) throw barred;
    const busy = answers.findIndex((each) => each.outcome === "no-answer" && each.isBusy);
    if (busy >= 0) {
      if (!isAnyoneBusy) {
        isAnyoneBusy = true;
        giveUpAt = begunAt + JOIN_BUSY_MS;
        if (plan.otherwise !== "ask-again") tellBusy(plan, busy, leftMs());
      }
      // Would-be founders choose among themselves between rounds, so keep their rounds short.
      patienceMs = founds && isAnyoneThere ? DIAL_MS : Math.min(JOIN_MS, patienceMs * 2);
    }
    const isLast = ports.clock.now() >= giveUpAt;
    if (founds && isLast && addresses.some(({ unresolved }) => unresolved === "failed")) {
      throw notLetIn(plan, answers, ports.clock.now() - begunAt);
    }
    const mayEnd = plan.otherwise === "ask-again" || (founds && (busy < 0 || isLast));
    const isEmpty = isCertain(answers) && ++emptyRounds >= JOIN_ROUNDS;
    if (!isAnyoneThere && (mayEnd || isLast || isEmpty)) return false;
    if (mayEnd && round >= JOIN_ROUNDS && answers.every((each) => givesWay(each, plan.id))) {
      if (barred !== undefined) throw barred;
      return false;
    }
    if (isLast) {
      // The chosen founder has waited for the busy address just as long, so give it extra time.
      const isWaited = founds && isAnyoneBusy && giveUpAt === begunAt + JOIN_BUSY_MS;
      if (!isWaited) throw notLetIn(plan, answers, ports.clock.now() - begunAt);
      giveUpAt += JOIN_MS;
    }
    const pauseMs = backoffMs(JOIN_BACK_OFF_MS, 8 * JOIN_BACK_OFF_MS, round);
    await sleep(ports.clock, Math.min(pauseMs, leftMs()));
    if (plan.isOver()) return false;
  }
}

/** Equal for the same addresses in any order, since DNS rotates them. */
function keyOf(addresses: readonly ResolvedAddress[]): string {
  return addresses.map((each) => `${formatAddress(each)} ${each.unresolved}`).sort().join();
}

/** Whether it is certain that no member is at any of the addresses. */
function isCertain(answers: readonly JoinAnswer[]): boolean {
  return answers.every((each) =>
    each.outcome === "not-asked" || (each.outcome === "no-answer" && each.isCertain)
  );
}

/** Tells the user early how long the wait for a busy address may take. */
function tellBusy(plan: JoinPlan, at: number, leftMs: Millis): void {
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

/**
 * The `NOT_PERMITTED` error if forbidden addresses block this node. A node that only joins is
 * blocked if all are forbidden, and any other node if one is.
 */
function notPermitted(plan: JoinPlan, answers: readonly JoinAnswer[]): ClusterError | undefined {
  const isOne = (answer: JoinAnswer) => answer.outcome === "not-asked";
  const isPatient = plan.otherwise === "fail";
  if (!answers.some(isOne) || (isPatient && !answers.every(isOne))) return undefined;
  const where = answers.flatMap((answer, at) =>
    isOne(answer) ? [`${formatAddress(plan.addresses[at] as Address)} (${reasonOf(answer)})`] : []
  );
  const what = isPatient ? "Cannot connect to" : "Cannot tell whether there is a cluster at";
  return new ClusterError("NOT_PERMITTED", `${what} ${where.join(", ")}`);
}

/** Whether the replying node will not create a cluster before this one does. */
function givesWay(answer: JoinAnswer, self: NodeId): boolean {
  if (answer.outcome !== "not-yet") return true;
  const { joining } = answer;
  return joining !== undefined && (!joining.founds || (isId(joining.node) && joining.node > self));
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

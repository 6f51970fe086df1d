import {
  type Address,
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
} from "../core/mod.ts";
import { JOIN_BACK_OFF_MS, JOIN_BUSY_MS, JOIN_ROUNDS } from "./limits.ts";
import { type JoinAnswer, type JoinPlan, joinRound, reasonOf } from "./join_round.ts";
import { type LeaderInfo, parseLeadership } from "../consensus/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import { hasNames, isOfVoter, resolveAll, type ResolvedAddress } from "../transport/mod.ts";

/**
 * Tries the addresses, for a few rounds, until one of them leads into a cluster.
 *
 * Nobody can be there (nothing listens): `JOIN_ROUNDS` rounds and it is
 * given up. Somebody is silent, or answers "not yet" (a node that is still joining itself): it is
 * tried again until `JOIN_MS` have passed. Somebody takes the connection and says nothing, as on a
 * machine that is busy: until `JOIN_BUSY_MS` have, with more patience each time.
 *
 * When several nodes would found a cluster and find only each other, the one with the smallest id
 * does; the others wait for it. No cluster is founded while an address may not be dialled, since a
 * member may be there. What takes connections and says nothing may be a member that is busy: no
 * cluster is founded either until it has been silent for `JOIN_BUSY_MS`.
 *
 * Names are resolved again in each round, and one that does not resolve is awaited like a busy
 * member. No cluster is founded while DNS itself fails, since that says nothing about the members.
 *
 * A round seldom fails: what all its answers say together decides about the next, so this is not a
 * `retry`.
 *
 * @returns whether a member let this node in; `false` also when it was told to leave meanwhile.
 * @throws {ClusterError} what the cluster refused with, `NO_CLUSTER` when it did not get ready in
 * time, or `NOT_PERMITTED` when an address that may not be dialled has to be.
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
      // Several that would found a cluster decide between two rounds who does.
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
      // The node that founds first has waited for the busy one as long as this node has.
      const isWaited = founds && isAnyoneBusy && giveUpAt === begunAt + JOIN_BUSY_MS;
      if (!isWaited) throw notLetIn(plan, answers, ports.clock.now() - begunAt);
      giveUpAt += JOIN_MS;
    }
    await sleep(ports.clock, Math.min(JOIN_BACK_OFF_MS * 2 ** Math.min(round, 3), leftMs()));
    if (plan.isOver()) return false;
  }
}

/** Equal for the same addresses in any order, since DNS rotates them. */
function keyOf(addresses: readonly ResolvedAddress[]): string {
  return addresses.map((each) => `${formatAddress(each)} ${each.unresolved}`).sort().join();
}

/** Whether nobody can be at any of the addresses. */
function isCertain(answers: readonly JoinAnswer[]): boolean {
  return answers.every((each) =>
    each.outcome === "not-asked" || (each.outcome === "no-answer" && each.isCertain)
  );
}

/** Says early how long a person may wait for somebody who takes connections and is mute. */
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
 * The error of a node that found nobody to join.
 *
 * @param tried what came of each address last.
 * @param former where members are of the cluster that it left, and would be with again if its start
 * named nobody else.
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

/**
 * Beside a cluster that lets nobody in, since it can have no master any more, another may be
 * founded.
 */
export function falseIfAbandoned(error: unknown): false {
  if (error instanceof ClusterError && error.code === "NO_QUORUM") return false;
  throw error;
}

/**
 * Why this node can go no further: it would found beside addresses that it may not ask, or may ask
 * none.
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

/** Whether that node will not found a cluster before this one does. */
function givesWay(answer: JoinAnswer, self: NodeId): boolean {
  if (answer.outcome !== "not-yet") return true;
  const { joining } = answer;
  return joining !== undefined && (!joining.founds || (isId(joining.node) && joining.node > self));
}

/** The error of a node that found others, none of which has become a member in time. */
function notLetIn(plan: JoinPlan, answers: readonly JoinAnswer[], withinMs: Millis): ClusterError {
  const reasons = answers.map((answer, at) =>
    `${formatAddress(plan.addresses[at] as Address)} (${reasonOf(answer)})`
  );
  return new ClusterError(
    "NO_CLUSTER",
    `No cluster accepted this node within ${Math.round(withinMs)} ms: ${reasons.join(", ")}`,
  );
}

/** What the answer to a join says of the cluster. */
export interface Joined {
  cluster: ClusterId;
  leadership: LeaderInfo;
  members: unknown[];
}

/** What a node knows of who leads that nobody has told. */
const UNKNOWN: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };

/**
 * Reads the answer to a join; the records in it are judged by membership.
 *
 * @param link what it came over. Members that cannot vote are not believed who leads: one that can
 * tells it soon.
 * @throws {ClusterError} `BAD_MESSAGE` when it is malformed.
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

/**
 * Makes sure that nobody has ended the node while it waited for something.
 *
 * @throws {ClusterError} `SHUTTING_DOWN` otherwise.
 */
export function checkJoining({ phase }: Pick<NodeContext, "phase">): void {
  if (phase === "joining") return;
  throw new ClusterError("SHUTTING_DOWN", "Told to leave while joining", { retryable: false });
}

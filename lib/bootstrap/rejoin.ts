import {
  type Address,
  ClusterError,
  type ClusterId,
  formatAddress,
  type Ports,
  retry,
} from "../core/mod.ts";
import { REJOIN_COMPANY_MS, REJOIN_LONGEST_MS, REJOIN_SHORTEST_MS } from "./limits.ts";
import { joinCluster } from "./join.ts";
import type { JoinPlan } from "./join_round.ts";

/** How a node that was a member before finds the others again. */
export interface RejoinPlan
  extends Pick<JoinPlan, "id" | "life" | "hello" | "request" | "admitted" | "attempted"> {
  addresses: readonly Address[];
  /** Where this node itself is, as `host:port`. */
  self: string;
  /** Aborted when the node is no longer a member. */
  signal: AbortSignal;
  /** Whether it remembers other members. */
  isOneOfSeveral: boolean;
  /** Whether there is a link to another member: then membership does the rest. */
  hasCompany(): boolean;
}

/**
 * Shows a node that came back to the members at the given addresses, again and again until it has
 * company.
 *
 * Members that it remembers are looked for by membership itself; these addresses are what an
 * operator names for the case that all of them have moved. The node is a member all the while: when
 * all members of a cluster restart at once, each of them waits for nobody, and they find each
 * other.
 *
 * Another cluster at such an address is the end only when no member of its own turns up meanwhile:
 * the machine that all others name may have lost its disk, and founded that one.
 *
 * @throws {ClusterError} what a member refused with for good: `OTHER_CLUSTER`, `REMOVED`,
 * `NAME_TAKEN`.
 */
export async function rejoinCluster(ports: Ports, plan: RejoinPlan): Promise<void> {
  const { id, life, hello, request, admitted, signal } = plan;
  const addresses = plan.addresses.filter((address) => formatAddress(address) !== plan.self);
  if (addresses.length === 0) return;
  const isOver = () => signal.aborted;
  const hopeUntil = plan.isOneOfSeveral ? ports.clock.now() + REJOIN_COMPANY_MS : -Infinity;
  const otherwise = "ask-again" as const;
  const everyTime = { id, life, addresses, hello, request, admitted, isOver, otherwise };
  const once = async (failures: number) => {
    const isFirst = failures === 0;
    if (isOver() || (!isFirst && plan.hasCompany())) return;
    const attempted = isFirst ? plan.attempted : () => {};
    const isDone = await joinCluster(ports, { ...everyTime, attempted });
    if (!isDone && !isOver()) throw new ClusterError("NO_CLUSTER", "No member is reachable yet");
  };
  await retry(ports.clock, once, {
    pauseMs: REJOIN_SHORTEST_MS,
    longestPauseMs: REJOIN_LONGEST_MS,
    signals: [signal],
    // An address that may not be dialled is of no use; the node is a member without it.
    mayPass: (error) =>
      error instanceof ClusterError && (error.retryable || error.code === "NOT_PERMITTED" ||
        (ELSEWHERE.has(error.code) && ports.clock.now() < hopeUntil)),
  });
}

/** Refusals of who is not of its cluster. */
const ELSEWHERE: ReadonlySet<string> = new Set(["OTHER_CLUSTER", "WRONG_AUTHORITY"]);

/** Why a node that came back is refused, with what its operator can do about it. */
export function refusedReturn(thrown: unknown, cluster: ClusterId): ClusterError {
  const error = thrown instanceof ClusterError ? thrown : ClusterError.from(thrown);
  const advice = ADVICE[error.code];
  if (advice === undefined) return error;
  const { code, message } = error;
  return ClusterError.from({
    code,
    message: `This node's data directory belongs to cluster ${cluster}: ${message}; ${advice}`,
  });
}

const ADVICE: Readonly<Record<string, string>> = {
  OTHER_CLUSTER: "list members of its own cluster in --clusterip, or use another --data directory",
  REMOVED: "use an empty --data directory to join as a new member",
  WRONG_AUTHORITY:
    "if the CA was rotated while this node was offline, start it once with a new --token; if it " +
    "is a different cluster, for example after a restore, use an empty --data directory to " +
    "join as a new member",
};

import {
  type Address,
  ClusterError,
  type ClusterId,
  formatAddress,
  type Ports,
  retry,
} from "../../base/core/mod.ts";
import { REJOIN_COMPANY_MS, REJOIN_LONGEST_MS, REJOIN_SHORTEST_MS } from "./limits.ts";
import { joinCluster } from "./join.ts";
import type { JoinPlan } from "./join_round.ts";

/** The parameters of a rejoin. */
export interface RejoinPlan
  extends Pick<JoinPlan, "id" | "life" | "hello" | "request" | "admitted" | "attempted"> {
  addresses: readonly Address[];
  /** This node's address, as `host:port`. */
  self: string;
  /** Aborted when the node stops. */
  signal: AbortSignal;
  /** Whether it remembers other members. */
  isOneOfSeveral: boolean;
  /** Whether any member is connected, after which membership finds the rest. */
  hasCompany(): boolean;
}

/**
 * Contacts the listed addresses after a restart, until some member is connected.
 *
 * Membership already dials the remembered members; these addresses help if all of them have moved.
 * The node is a member throughout, so a cluster whose members all restart at once cannot deadlock.
 *
 * A foreign cluster at a listed address is fatal only if no member of this node's own appears in
 * time: the seed machine may have lost its disk and created a new cluster.
 *
 * @throws {ClusterError} a permanent refusal: `OTHER_CLUSTER`, `REMOVED` or `NAME_TAKEN`.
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
    // A forbidden address is not fatal, since the node is already a member.
    shouldRetry: (error) =>
      error instanceof ClusterError && (error.retryable || error.code === "NOT_PERMITTED" ||
        (ELSEWHERE.has(error.code) && ports.clock.now() < hopeUntil)),
  });
}

/** The refusals that come from a foreign cluster. */
const ELSEWHERE: ReadonlySet<string> = new Set(["OTHER_CLUSTER", "WRONG_AUTHORITY"]);

/** Adds advice for the operator to the refusal of a restarted node. */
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

/** Checks a node's health from a client, for `muster health` and `muster machine`. */
import {
  CALL_TIMEOUT_MS,
  ClusterError,
  isJsonObject,
  type JsonObject,
  type Millis,
  type Ports,
  sleep,
} from "../../base/core/mod.ts";
import { askServing, clusterHealth, timeOfView } from "../../messaging/client/surveys/mod.ts";
import { readMembersView, readPrograms } from "../../base/wire/mod.ts";
import type { Arrival } from "../../hosting/apps/protocol/mod.ts";
import {
  failedStarts,
  nodeSymptoms,
  notesOf,
  pendingStarts,
  probeNode,
  problemText,
} from "../../monitoring/health/mod.ts";
import { HEALTH_POLL_MS, HEALTH_WAIT_MS } from "../limits.ts";
import { KEY_VALUE_SERVICE } from "../../cluster/state/access/mod.ts";
import { type ClusterAccess, type ClusterTarget, withConnection } from "./with_client.ts";

/** A node's health, as `--json` prints it. */
export interface Health extends JsonObject {
  readonly healthy: boolean;
  readonly name: string;
  readonly address: string;
  /** Whether it is a member of a cluster: neither joining nor leaving. */
  readonly member: boolean;
  readonly master: string | null;
  /** Whether a majority of the voters has just answered. */
  readonly quorum: boolean;
  /** The state backend, unless it is the embedded one. */
  readonly engine?: string;
  readonly reasons: string[];
  /** What is wrong without making it unhealthy; absent if nothing is. */
  readonly warnings?: string[];
  /** The releases that it is receiving or unpacking; absent if there are none. */
  readonly arrivals?: Arrival[];
}

/** What a health check requires, besides membership, a master and a quorum. */
export interface HealthCheck {
  /** Whether to poll until the node is healthy. Its programs must then be ready too. */
  readonly isWaiting?: boolean;
  /** Sees each result. If it returns true, the time for waiting starts again. */
  readonly hasProgressed?: (health: Health) => boolean;
  /** How many voter failures the cluster must tolerate. Default: 0. */
  readonly mayFail?: number;
  /** Whether every database must be able to fail over. */
  readonly needsFailover?: boolean;
  /** Looks for credentials if the target has none and the node turns out to be secured. */
  readonly logIn?: () => Promise<Ports | undefined>;
}

/** Checks the first node of `target` that answers. An unhealthy node is a result, not an error. */
export async function checkHealth(target: ClusterTarget, check: HealthCheck): Promise<Health> {
  const { isWaiting } = check;
  const { clock } = target.ports;
  const timeoutMs = target.timeoutMs ?? (isWaiting ? HEALTH_WAIT_MS : CALL_TIMEOUT_MS);
  let giveUpAt = clock.now() + timeoutMs;
  let health: Health | ClusterError | undefined;
  while (true) {
    const leftMs = Math.max(1, Math.round(giveUpAt - clock.now()));
    const latest = await checkOnce(target, check, isWaiting ? attemptTimeoutMs(leftMs) : leftMs);
    const hasProgressed = !(latest instanceof ClusterError) && check.hasProgressed?.(latest);
    if (hasProgressed) giveUpAt = clock.now() + timeoutMs;
    // The last attempt may fail only for lack of time. The previous result is more useful then.
    const isOutOfTime = leftMs < CALL_TIMEOUT_MS && Math.round(giveUpAt - clock.now()) <= 1;
    const wasCutShort = latest instanceof ClusterError
      ? isOutOfTime || leftMs < 2 * HEALTH_POLL_MS
      : isOutOfTime && !latest.healthy && !(health instanceof ClusterError);
    health = wasCutShort ? health ?? latest : latest;
    const isLast = !isWaiting || clock.now() + HEALTH_POLL_MS >= giveUpAt;
    if (health instanceof ClusterError) {
      if (isLast) throw health;
    } else if (health.healthy || isLast) {
      return health;
    }
    await sleep(clock, HEALTH_POLL_MS);
  }
}

/** Caps one attempt's timeout, because a node that hangs now may answer the next attempt. */
function attemptTimeoutMs(leftMs: Millis): Millis {
  return Math.min(leftMs, CALL_TIMEOUT_MS);
}

/** Checks once. A retryable error, such as no answer, is returned instead of thrown. */
async function checkOnce(
  target: ClusterTarget,
  check: HealthCheck,
  timeoutMs: Millis,
): Promise<Health | ClusterError> {
  try {
    const time = { wholeMs: timeoutMs };
    return await withConnection(target, (access) => queryHealth(access, check, target.ports), time);
  } catch (error) {
    if (error instanceof ClusterError && error.retryable) return error;
    if (!(error instanceof ClusterError) || error.code !== "SECURED") throw error;
    if (target.ports.network.token !== undefined) throw error;
    const ports = await check.logIn?.();
    if (ports === undefined) throw error;
    return await checkOnce({ ...target, ports }, check, timeoutMs);
  }
}

/** Probes the node, and renders what the rules find. */
async function queryHealth(
  access: ClusterAccess,
  check: HealthCheck,
  { clock }: Ports,
): Promise<Health> {
  const { client, ask } = access;
  const giveUpAt = clock.now() + access.timeoutMs;
  const { id, name, address } = client.target;
  const status: JsonObject = { ...await ask({ type: "status" }), name };
  // An observer must not see an admin token, so the client may be connected through a voter. The
  // read must still go to the node that is checked.
  const relayed = id === client.node.id ? {} : { node: id };
  const node = await probeNode(status, (key, limitMs) => {
    const timeoutMs = Math.min(limitMs, Math.max(1, Math.round(giveUpAt - clock.now())));
    const body = { op: "get", key };
    return client.call({ service: KEY_VALUE_SERVICE, body, timeoutMs, ...relayed });
  });
  const member = node.phase === "member";
  const quorum = member && node.hasMaster && !node.lacksQuorum;
  // The node's notes say which voters an election lacks.
  const notes = notesOf({ status });
  const reasons = [...nodeSymptoms(node)]
    .flatMap((fault) =>
      fault.code === "NO_MASTER" && notes.length > 0 ? notes : problemText(fault)
    );
  if (quorum) reasons.push(...await unmetRequirements(access, check, status, clock.wallTime()));
  const warnings = failedStarts(status);
  const { master, term, engine, deploys } = status;
  const arrivals = isJsonObject(deploys) ? deploys["arrivals"] : undefined;
  return {
    healthy: reasons.length === 0,
    id,
    name,
    address,
    member,
    master: typeof master === "string" ? master : null,
    term: term ?? 0,
    quorum,
    ...isJsonObject(engine) ? { engine: String(engine["kind"]) } : {},
    reasons,
    ...warnings.length > 0 && { warnings },
    ...Array.isArray(arrivals) && { arrivals: arrivals as Arrival[] },
  };
}

/**
 * The reasons why the optional requirements of `check` are not met. A node that has just restarted
 * can pass the quorum read before it counts as a live voter, and before its programs are ready.
 */
async function unmetRequirements(
  access: ClusterAccess,
  check: HealthCheck,
  status: JsonObject,
  wallTime: Millis,
): Promise<string[]> {
  const { client: { target: node }, ask } = access;
  const missing: string[] = [];
  const wanted = check.mayFail ?? 0;
  if (wanted > 0) {
    const view = readMembersView(await ask({ type: "members" }));
    const { mayFail, sentence } = clusterHealth(view, timeOfView(view, wallTime));
    if (mayFail < wanted) missing.push(sentence);
  }
  if (check.needsFailover) {
    const { failoverObstacles } = await import("../programs/failover_obstacles.ts");
    missing.push(...await failoverObstacles(access));
  }
  if (!check.isWaiting) return missing;
  // This request has its own timeout, because the last attempt has almost no time left and must
  // still report which program is not ready.
  const programs = await askServing(access, node, { op: "ps" }, CALL_TIMEOUT_MS).then(readPrograms)
    .catch((error: ClusterError) => {
      // Only a missing reply counts as unhealthy. Other errors are ignored: the token may lack the
      // permission.
      if (error.code === "TIMEOUT" || error.code === "UNREACHABLE") missing.push(error.message);
      return [];
    });
  return [...missing, ...pendingStarts(status, programs)];
}

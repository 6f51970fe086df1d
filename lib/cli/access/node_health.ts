/** Checks a node's health from a client, for `muster health` and `muster machine`. */
import {
  CALL_TIMEOUT_MS,
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  type Millis,
  type Ports,
  sleep,
} from "../../base/core/mod.ts";
import {
  askServing,
  clusterHealth,
  quorumReadMs,
  timeOfView,
} from "../../messaging/client/surveys/mod.ts";
import { type ProgramView, readMembersView, readPrograms } from "../../base/wire/mod.ts";
import type { Arrival } from "../../hosting/apps/protocol/mod.ts";
import { HEALTH_POLL_MS, HEALTH_STABLE_MS, HEALTH_WAIT_MS } from "../limits.ts";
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

/** Reads the node's status, tests the quorum, and collects the reasons why it is unhealthy. */
async function queryHealth(
  access: ClusterAccess,
  check: HealthCheck,
  { clock }: Ports,
): Promise<Health> {
  const { client, ask, timeoutMs } = access;
  const giveUpAt = clock.now() + timeoutMs;
  const { phase, master, term, notes, profile, engine, deploys, consensus } = await ask({
    type: "status",
  });
  const { id, name, address } = client.target;
  const isMember = phase === "member";
  const reasons = isMember ? [] : [`it is ${phase}, not a member`];
  const hasMaster = typeof master === "string";
  let quorum = false;
  if (isMember && hasMaster) {
    const leftMs = Math.max(1, Math.round(giveUpAt - clock.now()));
    const timeoutMs = Math.min(leftMs, quorumReadMs(profile));
    // Any key will do: a linearizable read needs a fresh response from a majority.
    const body: Json = { op: "get", key: "health" };
    // An observer must not see an admin token, so the client may be connected through a voter. The
    // read must still go to the node that is checked.
    const relayed = id === client.node.id ? {} : { node: id };
    const error = await client.call({ service: KEY_VALUE_SERVICE, body, timeoutMs, ...relayed })
      .then(() => undefined, (thrown) => ClusterError.from(thrown));
    quorum = error === undefined;
    if (error !== undefined) reasons.push(error.message);
    else reasons.push(...await unmetRequirements(access, check, clock.wallTime()));
    // The read succeeds even if stalled disks block all writes, so check for those separately.
    reasons.push(...listOf(consensus, "blockedBy").map((name) => `the disk of ${name} is stalled`));
    if (check.isWaiting) reasons.push(...unservedApplications(deploys));
  } else if (isMember) {
    const statusNotes = Array.isArray(notes) ? notes.map(String) : [];
    reasons.push(...(statusNotes.length > 0 ? statusNotes : ["There is no master"]));
  }
  const warnings = listOf(deploys, "failed")
    .map((app) => `${name} cannot start the application ${app}: see muster releases ${app}`);
  const arrivals = isJsonObject(deploys) ? deploys["arrivals"] : undefined;
  return {
    healthy: reasons.length === 0,
    id,
    name,
    address,
    member: isMember,
    master: hasMaster ? master : null,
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
  return [...missing, ...programs.flatMap((program) => programProblem(program) ?? [])];
}

/** Why a program makes its node unhealthy, if it does. */
function programProblem(
  { program, state, workers, reason, http }: ProgramView,
): string | undefined {
  const isMeantToServe = state !== "stopped" && state !== "waiting" && workers.length > 0;
  const isServing = workers.some(({ state }) => state === "ready" || state === "draining");
  // Readiness is not enough: a program that dies soon after every start is ready most of the time.
  const hasJustCrashed = workers.some(({ state, restarts, sinceMs }) =>
    restarts > 0 &&
    (state === "ready" ? sinceMs < HEALTH_STABLE_MS : state === "starting" || state === "waiting")
  );
  if (isMeantToServe && !isServing) return `its program ${program} is not ready`;
  if (reason !== undefined) return `its program ${program} is ${reason}`;
  if (state === "crash-looping") return `its program ${program} is crash-looping`;
  if (hasJustCrashed) return `its program ${program} has just crashed`;
  if (http?.traffic?.proxy.state === "down") {
    return `the proxy does not listen on the port of its program ${program}`;
  }
  return undefined;
}

/**
 * Describes the applications that the node has yet to start. The check of programs misses them,
 * because their programs are not in `ps` yet.
 */
function unservedApplications(deploys: unknown): string[] {
  return [
    ...listOf(deploys, "unstarted")
      .map((name) => `its application ${name} has not started: see muster releases ${name}`),
    ...listOf(deploys, "awaited").map((what) => `it is waiting for ${what}`),
  ];
}

/** A list in a section of the status, which a node without deploys lacks. */
function listOf(section: unknown, field: string): string[] {
  const list = isJsonObject(section) ? section[field] : undefined;
  return Array.isArray(list) ? list.map(String) : [];
}

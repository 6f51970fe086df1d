/**
 * Decides whether a node can serve. `assess` asks that of every member, and `muster health` and
 * `/readyz` of one node, which needs no snapshot.
 */
import { BLOCKED_TAG, type ErrorData, isJsonObject, type JsonObject } from "../../base/core/mod.ts";
import type { ProgramView } from "../../base/wire/mod.ts";
import { STABLE_WORKER_MS } from "./limits.ts";
import { gaugeOf, type Snapshot } from "./snapshot.ts";
import { CLUSTER, command, downIds, namesText, type Symptom } from "./symptom.ts";

/** What decides whether a node can serve. */
export interface NodeState {
  /** Its name. */
  readonly name: string;
  /** `member`, unless it is joining or leaving. */
  readonly phase: string;
  /** Whether it knows a master. */
  readonly hasMaster: boolean;
  /** Whether it is known not to reach a quorum. */
  readonly lacksQuorum: boolean;
  /** How a quorum read has failed, if one was tried. */
  readonly readError?: ErrorData;
  /** The members whose stalled disks block its writes. A quorum read succeeds despite them. */
  readonly stalledDisks: readonly string[];
}

/** The state of a node by its own status. */
export function nodeStateOf(status: JsonObject): NodeState {
  const { name, phase = "member", master, consensus } = status;
  return {
    name: String(name),
    phase: String(phase),
    hasMaster: typeof master === "string",
    lacksQuorum: false,
    stalledDisks: listOf(consensus, "blockedBy"),
  };
}

/** The states of the contacted member, and of all members by their tags and metrics. */
export function nodeStatesIn({ view, status, members }: Snapshot): NodeState[] {
  const hasMaster = view.master !== null;
  const reports = new Map(members.map((member) => [member.id, member]));
  const listed = view.members.map(({ id, name, state, tags }) => ({
    name,
    phase: "member",
    hasMaster,
    lacksQuorum: gaugeOf(reports.get(id), "muster_quorum") === 0,
    stalledDisks: state === "alive" && BLOCKED_TAG in tags ? [name] : [],
  }));
  return [{ ...nodeStateOf(status), hasMaster }, ...listed];
}

/** Why a node cannot serve. `lost` names the members that an election lacks, if they are known. */
export function* nodeSymptoms(node: NodeState, lost: readonly string[] = []): Iterable<Symptom> {
  const { name, phase } = node;
  const next = command("why", "master");
  const about = (name: string) =>
    ({ subject: { kind: "member", name }, sources: [`member:${name}`], next }) as const;
  if (phase !== "member") {
    yield { ...about(name), code: "NOT_A_MEMBER", message: `${name} is ${phase}, not a member` };
  } else if (!node.hasMaster) {
    const without = lost.length > 0 ? ` without ${namesText(lost)}` : "";
    yield {
      code: "NO_MASTER",
      subject: CLUSTER,
      sources: ["members"],
      message: `There is no master: nothing can be written${without}`,
      next,
      possibleCauses: lost.length === 1 ? downIds(lost) : [],
    };
  } else if (node.lacksQuorum) {
    const message = `${name} cannot reach a master with a quorum`;
    yield { ...about(name), code: "NO_QUORUM", message, detail: node.readError?.message };
  }
  for (const name of node.stalledDisks) {
    yield { ...about(name), code: "DISK_STALLED", message: `The disk of ${name} is stalled` };
  }
}

/**
 * What a node has yet to start, for those who wait for it. A start in progress is no problem, so
 * `assess` lists none of this.
 */
export function pendingStarts({ deploys }: JsonObject, programs: readonly ProgramView[]): string[] {
  return [
    ...programs.flatMap((program) => pendingStartOf(program) ?? []),
    // The programs of these applications are not listed yet.
    ...listOf(deploys, "unstarted")
      .map((name) => `its application ${name} has not started: see muster releases ${name}`),
    ...listOf(deploys, "awaited").map((what) => `it is waiting for ${what}`),
  ];
}

/** The applications that have never run on a node. Nobody waits for them: they may be broken. */
export function failedStarts({ name, deploys }: JsonObject): string[] {
  return listOf(deploys, "failed")
    .map((app) => `${name} cannot start the application ${app}: see muster releases ${app}`);
}

function pendingStartOf(
  { program, state, workers, reason, http }: ProgramView,
): string | undefined {
  const isMeantToServe = state !== "stopped" && state !== "waiting" && workers.length > 0;
  const isServing = workers.some(({ state }) => state === "ready" || state === "draining");
  // Readiness is not enough: a program that dies soon after every start is ready most of the time.
  const hasJustCrashed = workers.some(({ state, restarts, sinceMs }) =>
    restarts > 0 &&
    (state === "ready" ? sinceMs < STABLE_WORKER_MS : state === "starting" || state === "waiting")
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

/** A list in a section of the status, which the node may lack. */
function listOf(section: unknown, field: string): string[] {
  const list = isJsonObject(section) ? section[field] : undefined;
  return Array.isArray(list) ? list.map(String) : [];
}

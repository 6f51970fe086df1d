import type { Leadership } from "../cluster/consensus/mod.ts";
import type { Millis } from "../base/core/mod.ts";
import type { HostNode } from "../base/part/mod.ts";
import type { SharedState } from "../cluster/state/mod.ts";
import { type NodeState, nodeSymptoms, probeNode, problemText } from "../monitoring/health/mod.ts";
import { READY_KEPT_MS } from "./limits.ts";

/** The node's parts that the readiness check uses. */
export interface ReadyParts {
  /** Knows the master, and which disks are stalled. */
  readonly consensus: Pick<Leadership, "leader" | "status">;
  /** Serves the quorum read. */
  readonly state: Pick<SharedState, "kv">;
}

/** Why a node is not ready. */
export interface UnreadyReason {
  /** A stable error code. */
  readonly code: string;
  /** A human-readable explanation. */
  readonly message: string;
}

/** Applies the rules of `muster health` to this node. */
export class Readiness {
  readonly #node: HostNode;
  readonly #parts: ReadyParts;
  #found: { readonly at: Millis; readonly reasons: Promise<UnreadyReason[]> } | undefined;

  constructor(node: HostNode, parts: ReadyParts) {
    this.#node = node;
    this.#parts = parts;
  }

  /** Why the node is not ready; empty if it is. The result is cached briefly. */
  reasons(): Promise<UnreadyReason[]> {
    const now = this.#node.ports.clock.now();
    if (this.#found === undefined || now >= this.#found.at + READY_KEPT_MS) {
      this.#found = { at: now, reasons: this.#look() };
    }
    return this.#found.reasons;
  }

  async #look(): Promise<UnreadyReason[]> {
    const { self: { name }, phase, options: { profile } } = this.#node;
    const { consensus, state } = this.#parts;
    const master = consensus.leader ?? null;
    const status = { name, phase, profile, master, consensus: consensus.status?.() ?? null };
    const node = await probeNode(status, (key, timeoutMs) => state.kv.get(key, { timeoutMs }));
    return Array.from(nodeSymptoms(node), (fault) => ({
      code: errorCodeOf(fault.code, node),
      message: problemText(fault),
    }));
  }
}

/** The error that a request would get because of a problem, or else the problem's code. */
function errorCodeOf(problem: string, { phase, readError }: NodeState): string {
  if (problem === "NOT_A_MEMBER" && phase !== "joining") return "SHUTTING_DOWN";
  const lacksQuorum = problem === "NO_MASTER" || problem === "NO_QUORUM";
  return lacksQuorum ? readError?.code ?? "NO_QUORUM" : problem;
}

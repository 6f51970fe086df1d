import { ClusterError, type Json, type Millis, onAbort } from "../core/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { HeldJob } from "../queues/client/mod.ts";
import { MAX_QUEUES } from "../queues/protocol/mod.ts";
import {
  type ParticipantSlot,
  sendableJobResult,
  ServedCall,
  type ServiceRegistry,
} from "../rpc/mod.ts";
import { attemptId } from "./attempt_ids.ts";
import { batched } from "./batched.ts";
import type { BranchHost } from "./branch_host.ts";
import { HostedBranch, SLOT_GRACE_MS } from "./hosted_branch.ts";
import { branchId, tailOf } from "./protocol/mod.ts";

const ENCODER = new TextEncoder();

/** Reads which of some jobs have committed in a resource. */
type ReadMarkers = (resource: string, jobs: string[]) => Promise<string[]>;

/**
 * Runs one-phase jobs on this node's participants. Nothing is logged: unless an attempt succeeds,
 * its queue asks the database what became of it.
 */
export class JobAttempts {
  readonly #node: NodeContext;
  readonly #registry: ServiceRegistry;
  readonly #host: BranchHost;
  readonly #read: ReadMarkers;
  /** By resource. */
  readonly #readers = new Map<string, (job: string) => Promise<boolean>>();

  constructor(node: NodeContext, registry: ServiceRegistry, host: BranchHost, read: ReadMarkers) {
    this.#node = node;
    this.#registry = registry;
    this.#host = host;
    this.#read = read;
  }

  /** Runs and commits a job. Returns `undefined`, having run nothing, if it needs two phases. */
  async run(
    job: HeldJob,
    service: string,
    call: (tx: string) => Promise<Json | void>,
    timeoutMs: Millis,
  ): Promise<Json | undefined> {
    const { clock, ids } = this.#node.ports;
    const resource = job.onePhase as string;
    const timeoutAt = clock.now() + timeoutMs;
    const slot = await this.#reserve(job, service, timeoutAt + SLOT_GRACE_MS);
    if (slot?.hasOnePhase !== true) return void slot?.release();
    // Middleware may answer without the participant, so the branch may never take the slot.
    let isTaken = false;
    const reserve = (): Promise<ParticipantSlot> => {
      if (isTaken) throw new ClusterError("TX_ABORTED", "The job has ended");
      isTaken = true;
      return Promise.resolve(slot);
    };
    const id = attemptId(job.id, job.token);
    const tx = `${id}.${tailOf(ids.next(), 16)}`;
    const pool = { services: [service], isLocal: false, reserve };
    const branch = new HostedBranch(
      clock,
      branchId(id, 0),
      pool,
      timeoutAt - clock.now(),
      () => Promise.resolve(),
    );
    try {
      return await this.#host.during(tx, service, branch, async () => {
        const text = JSON.stringify(sendableJobResult(job.queue, await call(tx) ?? null));
        job.signal.throwIfAborted();
        const hasDatabase = await branch.commitJob({ resource, job: job.id, result: hexOf(text) });
        if (hasDatabase) await this.verify(resource, job.id);
        return JSON.parse(text) as Json;
      });
    } finally {
      if (!isTaken) slot.release();
    }
  }

  /** Checks a participant's word against the database. */
  async verify(resource: string, job: string): Promise<void> {
    if (this.#readers.size > MAX_QUEUES) this.#readers.clear();
    const isCommitted = this.#readers.get(resource) ??
      batched((jobs) => this.#read(resource, jobs));
    this.#readers.set(resource, isCommitted);
    if (await isCommitted(job)) return;
    throw new ClusterError(
      "TX_UNKNOWN",
      `"${resource}" does not show the job as committed: the handler may connect to another ` +
        "database than --resources says",
    );
  }

  async #reserve(
    job: HeldJob,
    service: string,
    until: Millis,
  ): Promise<ParticipantSlot | undefined> {
    const { signal, deadline } = job;
    signal.throwIfAborted();
    // If the service came back, two phases would commit the job without a marker.
    if (!this.#registry.has(service)) {
      throw new ClusterError("UNKNOWN_SERVICE", `"${service}" was withdrawn`);
    }
    const context = new ServedCall(service, this.#node.id, deadline, null);
    const stopListening = onAbort(signal, () => context.abandon(signal.reason));
    try {
      return await this.#registry.participantsOf(service)?.reserve(context, until);
    } finally {
      stopListening();
    }
  }
}

function hexOf(text: string): string {
  return Array.from(ENCODER.encode(text), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

import { ClusterError, type Json, messageOf, type Millis, onAbort } from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { HeldJob } from "../queues/client/mod.ts";
import { MAX_QUEUES } from "../queues/protocol/mod.ts";
import {
  type ParticipantSlot,
  sendableJobResult,
  ServedCall,
  type ServiceRegistry,
} from "../../base/rpc/mod.ts";
import { RateLimitedWarnings } from "../../base/transport/mod.ts";
import { attemptId } from "./attempt_ids.ts";
import { batched } from "./batched.ts";
import type { BranchHost } from "./branch_host.ts";
import { HostedBranch, SLOT_GRACE_MS } from "./hosted_branch.ts";
import type { HostRequest } from "./envelopes.ts";
import { branchId, isOtherDatabase, tailOf } from "./protocol/mod.ts";

const ENCODER = new TextEncoder();

/** Reads from a resource, through the master if this node lacks it. */
type ReadResource = (request: Extract<HostRequest, { op: `jobs-${string}` }>) => Promise<unknown>;

/**
 * Runs one-phase jobs on this node's participants. Nothing is logged: unless an attempt succeeds,
 * its queue asks the database what became of it.
 */
export class JobAttempts {
  readonly #node: NodeContext;
  readonly #registry: ServiceRegistry;
  readonly #host: BranchHost;
  readonly #read: ReadResource;
  readonly #warnings: RateLimitedWarnings;
  /** By resource. */
  readonly #readers = new Map<string, (job: string) => Promise<boolean>>();
  /** By resource. Each is kept until a commit fails. */
  readonly #fingerprints = new Map<string, Promise<string>>();

  constructor(node: NodeContext, registry: ServiceRegistry, host: BranchHost, read: ReadResource) {
    this.#node = node;
    this.#registry = registry;
    this.#host = host;
    this.#read = read;
    this.#warnings = new RateLimitedWarnings(node.ports.clock, node.events);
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
    const fingerprint = await this.#fingerprint(resource);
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
        const request = { resource, job: job.id, result: hexOf(text), fingerprint };
        try {
          if (await branch.commitJob(request)) await this.verify(resource, job.id);
        } catch (error) {
          await this.#throwUnlessStale(resource, fingerprint, error);
          await job.release();
          return null;
        }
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
      batched((jobs) => this.#read({ op: "jobs-committed", resource, jobs }) as Promise<string[]>);
    this.#readers.set(resource, isCommitted);
    if (await isCommitted(job)) return;
    throw new ClusterError("TX_UNKNOWN", `"${resource}" does not show the job as committed`);
  }

  #fingerprint(resource: string): Promise<string> {
    const known = this.#fingerprints.get(resource);
    if (known !== undefined) return known;
    if (this.#fingerprints.size > MAX_QUEUES) this.#fingerprints.clear();
    const reading = this.#read({ op: "jobs-fingerprint", resource }) as Promise<string>;
    this.#fingerprints.set(resource, reading);
    reading.catch((error) => {
      this.#fingerprints.delete(resource);
      this.#warnings.warn("UNAVAILABLE", `One-phase jobs cannot start: ${messageOf(error)}`);
    });
    return reading;
  }

  /** A restart or failover changes the fingerprint, which must not cost a job an attempt. */
  async #throwUnlessStale(resource: string, sent: string, error: unknown): Promise<void> {
    this.#fingerprints.delete(resource);
    if (!isOtherDatabase(messageOf(error), sent)) throw error;
    if (await this.#fingerprint(resource).catch(() => undefined) !== sent) return;
    throw new ClusterError(
      "TX_ABORTED",
      `The handler uses another database than "${resource}" in --resources, so nothing was ` +
        "committed: check its URL, its schema and any USE",
      { cause: error },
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

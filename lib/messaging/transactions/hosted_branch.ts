import {
  type Clock,
  ClusterError,
  isJsonObject,
  type Json,
  type Millis,
} from "../../base/core/mod.ts";
import {
  type CallFate,
  CallTracker,
  Forward,
  type ParticipantChannel,
  type ParticipantPool,
  type ParticipantSlot,
  ServedCall,
  streamInTransaction,
} from "../../base/rpc/mod.ts";
import {
  BRANCH_SERVICE,
  type BranchRequest,
  checkOperations,
  DATABASES_PER_PARTICIPANT,
  isResourceName,
  isStoreName,
  type JobCommit,
  parseGid,
  type PreparedBranch,
  STAGED_BYTES,
  type StagedEffects,
  TX_STEP_MS,
  txAborted,
} from "./protocol/mod.ts";

/** How long a slot may outlast its transaction's timeout: a vote, a wait and a last request. */
export const SLOT_GRACE_MS: Millis = 4 * TX_STEP_MS;

/** The context of a request to a participant. */
export function controlCall(clock: Clock): ServedCall {
  return new ServedCall(BRANCH_SERVICE, undefined, clock.now() + TX_STEP_MS, null);
}

/** Sends a request to a participant. */
export function control(
  clock: Clock,
  channel: ParticipantChannel,
  request: BranchRequest | JobCommit,
): Promise<Json> {
  return channel.call({ ...request }, controlCall(clock), { isUnstarted: true });
}

/**
 * One participant's part in one transaction, on the node that hosts it. The rules for calls and
 * votes are enforced here, so that participant libraries need not be trusted with them.
 */
export class HostedBranch {
  readonly id: string;
  readonly transaction: string;
  readonly pool: ParticipantPool;
  readonly startedAt: Millis;
  /** When it stops waiting for the master, so that its slot serves others again. */
  giveUpAt: Millis;
  /** The participant, once it has been called. */
  slot: ParticipantSlot | undefined;
  /** What it has prepared; set once it has voted to commit. */
  prepared: PreparedBranch[] | undefined;
  /** The job operations that it holds instead of a participant, and their size. */
  readonly staged: StagedEffects[] = [];
  stagedBytes = 0;
  /** Set if the branch started before its enlistment was logged. Rejects if the logging fails. */
  enlistment: Promise<void> | undefined;
  readonly #clock: Clock;
  readonly #number: number;
  readonly #calls = new CallTracker();
  /** Calls share a database connection, so those at the same depth of reentry take turns. */
  readonly #turns: Promise<unknown>[] = [];
  readonly #timeoutAt: Millis;
  readonly #askWhy: () => Promise<unknown>;
  /** The functions that give up the calls in flight. */
  readonly #interrupts = new Set<() => void>();
  #vote: Promise<PreparedBranch[]> | undefined;
  #hasEnded = false;

  /** `askWhy` rejects with the master's `TX_ABORTED` if the transaction was aborted. */
  constructor(
    clock: Clock,
    id: string,
    pool: ParticipantPool,
    leftMs: Millis,
    askWhy: () => Promise<unknown>,
  ) {
    this.id = id;
    this.pool = pool;
    this.startedAt = clock.now();
    this.giveUpAt = this.#timeoutAt = this.startedAt + leftMs;
    this.#askWhy = askWhy;
    this.#clock = clock;
    const parts = parseGid(id);
    this.transaction = parts?.id as string;
    this.#number = parts?.participant as number;
  }

  /** Serves a call that has come through the participants `callers`. */
  call(body: Json, context: ServedCall, fate: CallFate, callers: number[]): Promise<Json> {
    if (context.pipe !== undefined && this.pool.program === undefined) {
      throw streamInTransaction(context.service);
    }
    const depth = callers.filter((caller) => caller === this.#number).length;
    if (depth > 0 && (this.slot?.concurrency ?? 1) === 1) {
      throw new ClusterError(
        "BAD_REQUEST",
        `Deadlock: "${context.service}" has a concurrency of 1, and is waiting for this call`,
      );
    }
    // The reply waits until the enlistment is logged. The initiator may commit right after it, and
    // any later master must then know to ask for this branch's vote.
    const run = () => this.#run(body, context, fate).finally(() => this.enlistment);
    const result = this.#calls.track(
      context.service,
      () => Promise.resolve(this.#turns[depth]).then(run),
      () => fate.isUnstarted,
    );
    this.#turns[depth] = result.catch(() => {});
    return this.#untilEnd(result, context);
  }

  /** Whether it has neither been asked for its vote nor ended. */
  get isOpen(): boolean {
    return this.#vote === undefined && !this.#hasEnded;
  }

  /** Votes to abort unless that enlistment of another participant has succeeded. Returns it. */
  vouchFor(service: string, enlistment: Promise<void>): Promise<void> {
    this.#calls.track(service, () => enlistment, () => false).catch(() => {});
    return enlistment;
  }

  /** Adds job operations to its vote. */
  stage(effects: StagedEffects, bytes: number): void {
    this.#checkOpen();
    checkOperations({ staged: [...this.staged, effects] });
    if (this.stagedBytes + bytes > STAGED_BYTES) {
      throw new ClusterError("TOO_LARGE", `A transaction's jobs exceed ${STAGED_BYTES} bytes`);
    }
    this.staged.push(effects);
    this.stagedBytes += bytes;
  }

  /** Asks the participant once, however many masters ask. */
  prepare(): Promise<PreparedBranch[]> {
    return this.#vote ??= this.#prepare();
  }

  /** Commits in one phase, which ends the branch. Returns whether it had a database. */
  async commitJob(job: Omit<JobCommit, "op" | "branch">): Promise<boolean> {
    const objection = this.#hasEnded ? "The job has timed out" : this.#calls.objection;
    if (objection !== undefined) throw new ClusterError("TX_ABORTED", objection);
    const { slot } = this;
    this.#hasEnded = true;
    this.slot = undefined;
    if (slot === undefined) return false;
    const request = { op: "commit-job", branch: this.id, ...job } as const;
    return await control(this.#clock, slot, request).finally(() => slot.release()) !== false;
  }

  /** Sends the participant its last request, and frees the slot. */
  async end(op: Exclude<BranchRequest["op"], "prepare">): Promise<void> {
    const { slot } = this;
    this.#hasEnded = true;
    for (const interrupt of this.#interrupts) interrupt();
    if (slot === undefined) return;
    await this.#vote?.catch(() => {});
    await control(this.#clock, slot, { op, branch: this.id }).finally(() => slot.release());
  }

  /** A call fails with its transaction, and says why, whatever the abort does to its handler. */
  async #untilEnd(result: Promise<Json>, context: ServedCall): Promise<Json> {
    const interrupted = Promise.withResolvers<never>();
    let ended: ClusterError | undefined;
    const interrupt = (): void => {
      if (context.isAbandoned) return;
      context.interrupt(ended = new ClusterError("TX_ABORTED", "The transaction has ended"));
      if (!context.waitsForHandler) interrupted.reject(ended);
    };
    this.#interrupts.add(interrupt);
    try {
      return await Promise.race([result, interrupted.promise]);
    } catch (error) {
      if (this.#clock.now() >= this.#timeoutAt) {
        throw txAborted(this.transaction, {
          code: "TIMEOUT",
          message: "it timed out",
        });
      }
      if (ended === undefined) throw error;
      const why = await this.#askWhy().catch((reply) => reply);
      throw why instanceof ClusterError && why.code === "TX_ABORTED" ? why : ended;
    } finally {
      this.#interrupts.delete(interrupt);
    }
  }

  async #run(body: Json, context: ServedCall, fate: CallFate): Promise<Json> {
    this.#checkCall(context);
    if (this.slot === undefined) {
      const slot = await this.pool.reserve(context, this.giveUpAt + SLOT_GRACE_MS);
      try {
        this.#checkCall(context);
      } catch (error) {
        slot.release();
        throw error;
      }
      this.slot = slot;
    }
    context.tx = `${context.tx}/${this.#number}`;
    context.branch = this.id;
    context.branchTimeoutMs = Math.max(1, Math.ceil(this.#timeoutAt - this.#clock.now()));
    context.nestedCalls = this.#calls;
    const reply = await this.slot.call(body, context, fate);
    if (context.isAbandoned) throw context.signal.reason;
    if (reply instanceof Forward) {
      throw new ClusterError("HANDLER_FAILED", "A call in a transaction cannot be forwarded");
    }
    return reply;
  }

  #checkCall(context: ServedCall): void {
    if (context.isAbandoned) throw context.signal.reason;
    this.#checkOpen();
  }

  #checkOpen(): void {
    const reason = this.isOpen ? this.#calls.failure : "it has ended";
    if (reason !== undefined) {
      throw new ClusterError("TX_ABORTED", `The transaction takes no more calls: ${reason}`);
    }
  }

  async #prepare(): Promise<PreparedBranch[]> {
    const objection = this.#hasEnded ? "it has already rolled back" : this.#calls.objection;
    if (objection !== undefined) throw new ClusterError("TX_ABORTED", objection);
    const request = { op: "prepare", branch: this.id } as const;
    const vote = this.slot ? await control(this.#clock, this.slot, request) : [];
    // The abort is waiting behind this vote.
    if (this.#hasEnded) throw new ClusterError("TX_ABORTED", "it timed out");
    if (!Array.isArray(vote) || vote.length > DATABASES_PER_PARTICIPANT + 1) throw malformedVote();
    this.giveUpAt = this.#clock.now() + TX_STEP_MS;
    return this.prepared = vote.map((item) => {
      if (!isJsonObject(item) || parseGid(item["gid"])?.branch !== this.id) throw malformedVote();
      const { gid, resource, store } = item;
      if (gid === this.id ? resource !== null : !isResourceName(resource)) throw malformedVote();
      const isShared = resource === null && isStoreName(store);
      return (isShared ? { gid, resource, store } : { gid, resource }) as PreparedBranch;
    });
  }
}

function malformedVote(): ClusterError {
  return new ClusterError("BAD_MESSAGE", 'A vote must be an array of its own {"gid", "resource"}');
}

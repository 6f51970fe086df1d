import {
  ClusterError,
  messageOf,
  type Millis,
  onAbort,
  type ProgramLease,
  sleep,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import { HeldLease, type Lock, type LockOptions } from "../../../cluster/state/mod.ts";
import { GROUP_LOCK_PREFIX } from "../../../base/wire/mod.ts";
import {
  GROUP_CLAIM_MS,
  GROUP_MARGIN_MS,
  GROUP_RETRY_MS,
  GROUP_TTL_MS,
  SINGLETON_MARGIN_MS,
  SINGLETON_TTL_MS,
} from "../limits.ts";
import type { GroupView } from "../views.ts";

/** Acquires a cluster-wide lock: see `Node.lock`. */
export type AcquireLock = (name: string, options: LockOptions) => Promise<Lock>;

/** A group whose lock this member holds. */
export interface HeldGroup {
  readonly name: string;
  /** Its fencing token, greater than that of every earlier holder. */
  readonly token: number;
}

/** A program that runs only while its group is held here. */
export interface GroupedProgram {
  readonly plan: { readonly name: string };
  /** Starts it; resolves when it is ready, and rejects if its first attempt fails. */
  enter(): Promise<void>;
  /** Stops it gracefully; resolves when all its processes have ended. */
  exit(): Promise<void>;
  /** Kills it; resolves when all its processes have ended. */
  cut(): Promise<void>;
}

/**
 * Runs a singleton group's programs while this member holds the group's lock.
 *
 * If the lock cannot be renewed, they are killed 1 s before another member can acquire it. That
 * fails if this node or its machine stalls, or a process does not die, so work that must never run
 * twice has to check the fencing token. A program with `singleton` cannot, so a guard outside this
 * process enforces its lease.
 */
export class ProgramGroup {
  readonly name: string;
  readonly #node: HostNode;
  readonly #acquire: AcquireLock;
  /** The programs to run, in start order. */
  readonly #wanted = new Set<GroupedProgram>();
  /** One entry for each `pin`, with the program that it is for. */
  readonly #pins: (GroupedProgram | undefined)[] = [];
  readonly #leaving: AbortSignal;
  readonly #isGuarded: boolean;
  #lock: Lock | undefined;
  #heldSince: Millis = 0;
  /** Releases the lock, once no program is wanted here. */
  #release: (() => void) | undefined;
  #isContending = false;

  /** Once `leaving` aborts, it stops contending. The node stops the programs itself. */
  constructor(
    name: string,
    node: HostNode,
    acquire: AcquireLock,
    leaving: AbortSignal,
    isGuarded = false,
  ) {
    this.#isGuarded = isGuarded;
    this.name = name;
    this.#node = node;
    this.#leaving = leaving;
    this.#acquire = acquire;
  }

  get isHeld(): boolean {
    return this.#lock?.isHeld === true;
  }

  get held(): HeldGroup | undefined {
    return this.#lock && { name: this.name, token: this.#lock.token };
  }

  /** The lease for a new process, if the group is guarded. Throws if that must not start. */
  lease(): ProgramLease | undefined {
    if (!this.#isGuarded) return undefined;
    const lease = this.#lock?.lease;
    if (lease instanceof HeldLease && lease.isHeld) return lease;
    throw new Error("its lock was lost");
  }

  /**
   * Acquires the lock now unless another member holds it, so that a new program can be tried. The
   * group must be pinned. Throws `UNAVAILABLE` if the cluster does not answer.
   */
  async claim(): Promise<void> {
    if (this.isHeld) return;
    const attempt = this.#request({ wait: false, timeoutMs: GROUP_CLAIM_MS });
    // Beside a request that is waiting already, the attempt only shows that there is a quorum.
    const isProbe = this.#isContending;
    if (!isProbe) void this.#contend(attempt);
    await attempt.then((lock) => isProbe && lock.release()).catch((cause) => {
      if (ClusterError.from(cause).code === "LOCKED") return;
      const reason = `The group "${this.name}" cannot get its lock: ${messageOf(cause)}`;
      throw new ClusterError("UNAVAILABLE", reason, { cause });
    });
  }

  /** Runs a program whenever this member holds the group. */
  async want(program: GroupedProgram): Promise<void> {
    if (this.#wanted.has(program)) return;
    this.#wanted.add(program);
    if (this.isHeld) await program.enter();
    else if (!this.#isContending) void this.#contend();
  }

  /** Stops a program, and releases the lock if it was the last. */
  async unwant(program: GroupedProgram): Promise<void> {
    if (!this.#wanted.delete(program)) return;
    const unpin = this.pin(program);
    if (this.#lock !== undefined) await program.exit();
    unpin();
  }

  /**
   * Keeps the lock until the returned function is called. If it is lost meanwhile, `program` is cut
   * like those that are wanted.
   */
  pin(program?: GroupedProgram): () => void {
    this.#pins.push(program);
    return () => {
      this.#pins.splice(this.#pins.indexOf(program), 1);
      this.#releaseIfUnused();
    };
  }

  #releaseIfUnused(): void {
    if (this.#wanted.size + this.#pins.length > 0) return;
    // A program that is added from now on waits for the next acquisition.
    this.#lock = undefined;
    this.#release?.();
  }

  view(): GroupView {
    const lock = this.#lock;
    const held = lock === undefined
      ? { token: null, sinceMs: null }
      : { token: lock.token, sinceMs: Math.round(this.#node.ports.clock.now() - this.#heldSince) };
    return { group: this.name, ...held, programs: [...this.#wanted].map(({ plan }) => plan.name) };
  }

  #request(options: LockOptions = {}): Promise<Lock> {
    const timing = this.#isGuarded
      ? { ttlMs: SINGLETON_TTL_MS, marginMs: SINGLETON_MARGIN_MS }
      : { ttlMs: GROUP_TTL_MS, marginMs: GROUP_MARGIN_MS };
    const lock = GROUP_LOCK_PREFIX + this.name;
    return this.#acquire(lock, { ...timing, signal: this.#leaving, ...options });
  }

  async #contend(first?: Promise<Lock>): Promise<void> {
    this.#isContending = true;
    const signal = this.#leaving;
    for (; first !== undefined || (this.#wanted.size > 0 && !signal.aborted); first = undefined) {
      try {
        await this.#rule(await (first ?? this.#request()));
      } catch {
        // There is no majority or leader. After a failed `claim`, the next may follow at once.
        if (first === undefined) await sleep(this.#node.ports.clock, GROUP_RETRY_MS, signal);
      }
    }
    this.#isContending = false;
  }

  /** Runs the programs until the lock is lost or released. */
  async #rule(lock: Lock): Promise<void> {
    const released = Promise.withResolvers<void>();
    this.#release = released.resolve;
    let cut: Promise<unknown> | undefined;
    const stopListening = onAbort(lock.signal, () => {
      // Kill synchronously: any delay shrinks the margin before another member starts them.
      cut = Promise.all([...this.#wanted, ...this.#pins].map((program) => program?.cut()));
      if (!this.#leaving.aborted) this.#tell("lost", "no longer runs here: its lock was lost");
    });
    this.#lock = lock;
    this.#heldSince = this.#node.ports.clock.now();
    this.#tell("held", `runs here, with token ${lock.token}`);
    this.#releaseIfUnused();
    for (const program of [...this.#wanted]) {
      // Supervision reports a failed start, and retries it.
      if (this.isHeld && this.#wanted.has(program)) await program.enter().catch(() => {});
    }
    await Promise.race([lock.lost, released.promise]);
    await cut;
    stopListening();
    this.#lock = undefined;
    this.#release = undefined;
    await lock.release();
  }

  #tell(change: "held" | "lost", message: string): void {
    this.#node.events.emit({ event: "program", program: `group ${this.name}`, change, message });
  }
}

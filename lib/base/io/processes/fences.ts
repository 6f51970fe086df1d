/**
 * A *fence* groups the sandboxes that can write an application's volumes. They are killed when its
 * *lease* (the master's time-limited permission to write) ends, so that a standby on another member
 * can take over.
 */
import type { Millis, ProcessFence, ProcessPause, ProgramLease } from "../../core/mod.ts";
import { groupExit } from "./group_exit.ts";
import type { Guard, StopPolicy } from "./guard.ts";
import { groupSignals } from "./process_group.ts";
import { Writers } from "./writers.ts";

/**
 * Milliseconds before the end of a lease at which workers get their stop signal. Redis saves some
 * 200 MB in that time. With more, a slow election, which delays the renewal, would stop programs.
 */
const LEASE_NOTICE_MS: Millis = 2_000;

/** A sandbox that may still have processes. */
interface FencedSandbox {
  fence: string | undefined;
  readonly guard: Guard;
  /** Its policy without a fence. */
  readonly policy: StopPolicy;
}

/** The open fences of a node, and the writers of each application, with or without a fence. */
export class Fences {
  readonly #open = new Map<string, Fence>();
  /** Shared, so that a fence that is opened again knows of sandboxes that are still dying. */
  readonly #sandboxes = new Map<number, FencedSandbox>();
  readonly #writers = new Map<string, Writers>();

  /** See `Processes.openFence`. */
  open(name: string, lease: ProgramLease): ProcessFence {
    if (this.#open.has(name)) throw new Error(`The fence ${name} is already open`);
    const onClosed = () => this.#open.delete(name);
    const fence = new Fence(name, lease, this.#sandboxes, this.writersOf(name), onClosed);
    this.#open.set(name, fence);
    return fence;
  }

  /** See `Processes.writersOf`. */
  writersOf(name: string): Writers {
    const writers = this.#writers.get(name) ?? new Writers();
    this.#writers.set(name, writers);
    return writers;
  }

  /** The fence for a new sandbox. Throws unless it has a lease. */
  leased(name: string): Fence {
    const fence = this.#open.get(name);
    if (fence !== undefined && fence.leftMs > 0) return fence;
    throw new Error("this member has no lease on its volumes");
  }

  /** Adds a sandbox that has been spawned. One without a fence may be moved into one later. */
  add(leader: number, sandbox: FencedSandbox): void {
    this.#sandboxes.set(leader, sandbox);
  }

  /** See `Processes.setFence`. */
  async move(leader: number, name: string | undefined): Promise<void> {
    const sandbox = this.#sandboxes.get(leader);
    if (sandbox === undefined) return;
    const { guard, policy } = sandbox;
    const changed = guard.setLease(name === undefined ? policy : this.leased(name).limit(policy));
    sandbox.fence = name;
    await changed;
  }

  /** Forgets a killed sandbox. In a fence, that waits until its process 1, the last, has ended. */
  remove(leader: number): Promise<void> | undefined {
    const forget = () => void this.#sandboxes.delete(leader);
    const signals = this.#sandboxes.get(leader)?.fence === undefined ? undefined : groupSignals();
    return signals ? groupExit(signals, leader, () => Infinity).then(forget) : forget();
  }
}

/**
 * See `ProcessFence`. Each sandbox's *guard*, a shell, enforces the lease by killing its process
 * group. That includes process 1 of its PID namespace, whose death kills all other processes in it.
 */
export class Fence implements ProcessFence {
  readonly #name: string;
  readonly #sandboxes: Map<number, FencedSandbox>;
  readonly #writers: Writers;
  readonly #unsubscribe: () => void;
  readonly #onClosed: () => void;
  #lease: ProgramLease | undefined;

  constructor(
    name: string,
    lease: ProgramLease,
    members: Map<number, FencedSandbox>,
    writers: Writers,
    onClosed: () => void,
  ) {
    this.#name = name;
    this.#lease = lease;
    this.#sandboxes = members;
    this.#writers = writers;
    this.#onClosed = onClosed;
    this.#unsubscribe = lease.onRenewed.subscribe(() => this.#renew());
  }

  get leftMs(): Millis {
    return Math.max(0, this.#lease?.leftMs ?? 0);
  }

  get isEmpty(): boolean {
    return this.#own().length === 0;
  }

  /**
   * The same policy, with a lease that ends no later than the fence's. A worker (a long-running
   * program) gets its stop signal shortly before, to save what it has in memory. A one-off command
   * or a hook is only killed, since after a stop signal it might report success.
   */
  limit(policy: StopPolicy): StopPolicy {
    const earlier = () => Math.min(this.leftMs, policy.lease?.leftMs ?? Infinity);
    const lease = {
      get leftMs(): Millis {
        return earlier();
      },
    };
    const isWorker = policy.lease === undefined && !policy.mark && policy.stopTimeoutMs > 0;
    return { ...policy, lease, ...isWorker && { noticeMs: LEASE_NOTICE_MS } };
  }

  pause(limitMs: Millis): Promise<ProcessPause> {
    return this.#writers.pause(limitMs);
  }

  mappedInodes(): Promise<ReadonlySet<string>> {
    return this.#writers.mappedInodes();
  }

  [Symbol.dispose](): void {
    if (this.#lease === undefined) return;
    this.#lease = undefined;
    this.#unsubscribe();
    this.#onClosed();
    this.#renew();
  }

  #renew(): void {
    for (const { guard } of this.#own()) void guard.renew();
  }

  #own(): FencedSandbox[] {
    return [...this.#sandboxes.values()].filter(({ fence }) => fence === this.#name);
  }
}

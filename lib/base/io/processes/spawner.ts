import { type Millis, type ProgramStart, type TerminalWindow, writerOf } from "../../core/mod.ts";
import { DefaultSignals } from "./default_signals.ts";
import { environmentOf } from "./environment.ts";
import { Fences } from "./fences.ts";
import { Gate } from "./gate.ts";
import { KILL_WAIT_MS } from "./group_exit.ts";
import type { GroupRecord } from "./group_record.ts";
import { Guard, ifShellRuns, type StopPolicy } from "./guard.ts";
import { type InnerLaunches, type Launch, spawnPiped } from "./launch.ts";
import { cannotRun } from "./may_run.ts";
import { atMost } from "./output_pipe.ts";
import { Priorities } from "./priorities.ts";
import type { Sandbox } from "./sandbox.ts";

/**
 * Milliseconds that a start or an exit waits for the on-disk record of process groups. A healthy
 * disk needs only a few.
 */
export const RECORD_WAIT_MS: Millis = 1_000;

/** A process that leads a group of its own. */
export interface Spawned {
  readonly child: Deno.ChildProcess;
  /** Absent only without `sh`, and never for a policy with a mark or a lease. */
  readonly guard: Guard | undefined;
  /** Its input, once it is on record and may run. Never rejects. */
  readonly input: Promise<WritableStreamDefaultWriter<Uint8Array>>;
  /** See `Launch.inner`. */
  readonly inner: InnerLaunches | undefined;
  /** See `Launch.terminals`. */
  readonly terminals: string | undefined;
  /** See `StopPolicy.isProcessOne`. */
  readonly isProcessOne: boolean;
  /** Takes it off the record, when its group is gone. */
  forget(): Promise<void>;
}

/**
 * Starts every process of a node, in an order that leaves no orphan whenever the node dies:
 *
 * 1. Its guard starts.
 * 2. It is spawned, but waits for its preamble, in a gate or a sandbox.
 * 3. Its group is named to the guard, and written to the data directory.
 * 4. It gets its preamble, once its application is not paused, and runs.
 *
 * Without `sh` there is neither guard nor gate, and only the data directory has it, a moment late.
 */
export class Spawner {
  /** Set on a node with a data directory. */
  record: GroupRecord | undefined;
  /** Set on a node that isolates programs. */
  sandbox: Sandbox | undefined;
  readonly fences = new Fences();
  #gate: Gate | undefined;
  #priorities: Priorities | undefined;
  #signals: DefaultSignals | undefined;

  /**
   * Throws `CannotRun` if it cannot be started.
   *
   * @param launchOf replaces the gate or the new sandbox.
   */
  spawn(
    start: ProgramStart,
    policy: StopPolicy,
    window?: TerminalWindow,
    launchOf = (marked: ProgramStart) => this.#launchOf(marked, window),
  ): Spawned {
    const { priority = "program" } = start;
    const { fence } = start.isolation ?? {};
    const unfenced = policy;
    let guard: Guard | undefined;
    let launch: Launch | undefined;
    let child: Deno.ChildProcess;
    try {
      if (fence !== undefined) policy = this.fences.leased(fence).limit(policy);
      if (policy.lease?.leftMs === 0) throw new Error("its lease has ended");
      launch = launchOf({ ...start, env: { ...start.env, ...policy.mark } });
      policy = { isProcessOne: launch.isProcessOne, pool: launch.pool, ...policy };
      if (launch.preamble !== undefined) {
        this.#signals ??= new DefaultSignals();
        launch = this.#signals.restore(launch);
        this.#priorities ??= new Priorities();
        launch = this.#priorities.lower(launch, priority);
      }
      if (launch.preamble !== undefined || policy.mark || policy.lease) guard = new Guard(policy);
      child = spawnPiped(launch);
    } catch (error) {
      void guard?.dismiss();
      void launch?.release?.();
      throw cannotRun(start.command[0] ?? "", error, start.cwd);
    }
    if (start.isolation !== undefined) this.sandbox?.maintain(child);
    if (guard !== undefined) {
      this.#priorities?.lowerSession(child, guard, priority);
      if (start.isolation) this.fences.add(child.pid, { fence, guard, policy: unfenced });
    }
    // Only in a sandbox can a command with a terminal be paused: see `behindShell`.
    const app = window && start.isolation === undefined ? undefined : writerOf(start);
    const writers = app === undefined ? undefined : this.fences.writersOf(app);
    const admit = () => writers?.admit({ leader: child.pid, hasTerminal: window !== undefined });
    const input = this.#release(child, guard, start, policy, launch.preamble, admit);
    const forget = async () => {
      const released = launch.release?.();
      const removed = start.isProbe ? undefined : this.record?.remove(child.pid);
      const emptied = this.fences.remove(child.pid);
      void Promise.all([input, emptied]).then(() => writers?.remove(child.pid));
      await Promise.all([
        released,
        input,
        guard?.dismiss(),
        emptied && atMost(KILL_WAIT_MS, emptied),
        removed && atMost(RECORD_WAIT_MS, removed),
      ]);
    };
    const { isProcessOne = false } = launch;
    const inner = launch.inner?.(child.pid);
    const terminals = launch.terminals?.(child.pid);
    return { child, guard, input, forget, inner, terminals, isProcessOne };
  }

  #launchOf(start: ProgramStart, window?: TerminalWindow): Launch {
    const { command, isolation } = start;
    if (isolation === undefined) {
      const launch = { command, options: environmentOf(start) };
      this.#gate ??= ifShellRuns(() => new Gate());
      return this.#gate?.hold(launch) ?? launch;
    }
    if (this.sandbox === undefined) throw new Error("this node does not isolate programs");
    return this.sandbox.launch(start, isolation, window);
  }

  async #release(
    { pid, stdin }: Deno.ChildProcess,
    guard: Guard | undefined,
    { stopSignal, isProbe }: ProgramStart,
    { delayMs = 0, stopTimeoutMs, mark, lease, isProcessOne }: StopPolicy,
    preamble: string | undefined,
    admit: () => Promise<void> | undefined,
  ): Spawned["input"] {
    const input = stdin.getWriter();
    // Ignore a broken pipe: the program's exit is reported separately.
    input.closed.catch(() => {});
    const recorded = isProbe ? undefined : this.record?.add(pid, {
      stopTimeoutMs: delayMs + stopTimeoutMs,
      guard: guard?.pid,
      signal: stopSignal,
      isProcessOne,
    });
    await guard?.watch(-pid);
    // A full or slow disk must not keep a program from starting. But a restarted node cannot wait
    // for a process that was never recorded, so until then the guard would kill it without a grace
    // period. A command, which has a `mark`, keeps its grace period: it is not started again, and
    // its guard also performs its normal stop.
    if (recorded !== undefined && mark === undefined) await guard?.forgoGrace();
    const restored = recorded?.then((isRecorded) => isRecorded ? guard?.restoreGrace() : undefined);
    if (restored !== undefined) await atMost(RECORD_WAIT_MS, restored);
    await admit();
    // We may have been frozen meanwhile.
    if (lease?.leftMs === 0) await guard?.renew();
    else if (preamble !== undefined) {
      input.write(new TextEncoder().encode(`${preamble}\n`)).catch(() => {});
    }
    return input;
  }
}

import { type Millis, type ProcessPause, sleep } from "../../../core/mod.ts";
import { SystemClock } from "../../clock_and_entropy.ts";
import { WRAPPERS } from "../sandbox_processes.ts";
import { readMaps } from "./mapped_inodes.ts";
import { PauseShell } from "./pause_shell.ts";
import {
  firstChildren,
  type ProcessTrees,
  readTrees,
  type SandboxGroup,
  type TreeProcess,
} from "./process_trees.ts";

/** Milliseconds to leave the CPU to processes that have not reacted to their signal yet. */
const STOP_POLL_MS: Millis = 1;

/**
 * One pause of some sandboxes. A process is stopped after its parent and resumed before it, so that
 * a shell with job control never finds a stopped child. One that was already stopped stays so.
 */
export class Pause implements ProcessPause {
  /** Resolves when the processes run again. */
  readonly ended: Promise<void>;
  /** On the clock of `performance.now()`. */
  readonly startedAt: Millis = performance.now();
  readonly #sandboxes: readonly SandboxGroup[];
  readonly #shell: PauseShell;
  readonly #signalled = new Set<number>();
  /** The processes, once all have stopped. */
  #stopped: ProcessTrees | undefined;
  #resumed: Promise<boolean> | undefined;

  /** Starts the timer that ends the pause. */
  constructor(sandboxes: readonly SandboxGroup[], limitMs: Millis) {
    this.#sandboxes = sandboxes;
    this.#shell = new PauseShell(limitMs, `its programs could not be paused within ${limitMs} ms`);
    this.ended = this.#shell.ended;
  }

  /** Stops every process, or throws after resuming them. */
  async begin(): Promise<void> {
    try {
      this.#stopped = await this.#stopAll();
    } catch (error) {
      await this.#shell.end();
      throw error;
    }
  }

  /** See `ProcessPause.resume`. */
  resume(): Promise<boolean> {
    return this.#resumed ??= readTrees(this.#shell, this.#sandboxes)
      .then((trees) => areSame(trees, this.#stopped), () => false)
      .finally(() => this.#shell.end());
  }

  /** The inodes of the files that the processes can write through memory, if all are stopped. */
  async mappedInodes(): Promise<ReadonlySet<string> | undefined> {
    if (this.#stopped === undefined) return undefined;
    return await readMaps(this.#shell, [...this.#stopped.values()]).catch(() => undefined);
  }

  /**
   * Stops all processes, parents first. One can fork just before it stops, so the listing is
   * complete only when a second one is the same.
   */
  async #stopAll(): Promise<ProcessTrees> {
    let previous: ProcessTrees | undefined;
    while (true) {
      const trees = await readTrees(this.#shell, this.#sandboxes);
      const { wrappers, terminalShells } = ownProcesses(trees, this.#sandboxes);
      const running = [...trees.values()].filter((each) =>
        terminalShells.has(each.pid) ? !isWaiting(each, trees) : !this.#isStopped(each)
      );
      const isUnchanged = areSame(trees, previous);
      if (running.length === 0 && isUnchanged) return trees;
      // A child is stopped only after its parent, unless that is one of our wrappers, which do not
      // react to a stopped child.
      const watchful = new Set(running.map(({ pid }) => pid)).difference(wrappers);
      await this.#stop(
        running.filter(({ pid, parent }) => !terminalShells.has(pid) && !watchful.has(parent)),
        trees,
      );
      if (isUnchanged) await sleep(new SystemClock(), STOP_POLL_MS);
      previous = trees;
    }
  }

  async #stop(processes: readonly TreeProcess[], trees: ProcessTrees): Promise<void> {
    const live = processes.filter(({ threads }) => threads.length > 0);
    if (live.length === 0) return;
    // An application's own script(1) would stop itself for good on reading the SIGCHLD of a stop.
    // The kernel drops that signal if a plain one is already pending.
    const scripts = live.map(({ parent }) => parent)
      .filter((parent) => trees.get(parent)?.name === "script");
    if (scripts.length > 0) await this.#shell.run(`kill -s CHLD ${scripts.join(" ")}`);
    for (const { pid } of live) this.#signalled.add(pid);
    await this.#shell.stop(live.flatMap(signalTargets));
  }

  /** A thread in `vfork` cannot stop, but a pending SIGSTOP keeps it from doing anything else. */
  #isStopped({ pid, name, threads }: TreeProcess): boolean {
    const states = this.#signalled.has(pid) ? ["T", "t", "vfork"] : ["T", "t"];
    return name !== undefined && threads.every(({ state }) => states.includes(state));
  }
}

/**
 * The ids of the *wrappers*, the processes that the node puts around the programs. Among them,
 * `terminalShells` are never stopped, since their parent, script(1), would then stop itself too.
 */
function ownProcesses(
  trees: ProcessTrees,
  sandboxes: readonly SandboxGroup[],
): { wrappers: Set<number>; terminalShells: Set<number> } {
  // A terminal adds script(1) and its shell.
  const chains = sandboxes.map(({ leader, hasTerminal }) =>
    firstChildren(trees, leader, hasTerminal ? WRAPPERS + 2 : WRAPPERS).map(({ pid }) => pid)
  );
  const terminalShells = new Set(chains.flatMap((chain) => chain.slice(WRAPPERS + 1)));
  return { wrappers: new Set(chains.flat()), terminalShells };
}

/** Whether a shell has ended, or sleeps until its child does. */
function isWaiting({ pid, threads }: TreeProcess, trees: ProcessTrees): boolean {
  const hasChild = trees.values().some((each) => each.parent === pid && each.threads.length > 0);
  return threads.every(({ state }) => hasChild && (state === "S" || state === "vfork"));
}

/** The thread that takes a SIGSTOP stops the others, so it must not be one that is in `vfork`. */
function signalTargets({ pid, threads }: TreeProcess): number[] {
  const free = threads.find(({ state }) => state !== "vfork")?.id ?? pid;
  return free === pid ? [pid] : [free, pid];
}

function areSame(trees: ProcessTrees, earlier: ProcessTrees | undefined): boolean {
  return earlier !== undefined && JSON.stringify([...trees]) === JSON.stringify([...earlier]);
}

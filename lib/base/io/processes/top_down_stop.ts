/**
 * Stops a sandbox's program as Docker does: only its first process gets the signal, and can then
 * let its children finish their work.
 *
 * A shell or `npm` may die of the signal without passing it on. So each process whose parent has
 * ended gets the signal in turn, once.
 */
import { type Millis, sleep, type StopSignal } from "../../core/mod.ts";
import { SystemClock } from "../clock_and_entropy.ts";
import { type ProcessRow, processTable } from "./process_table.ts";
import { programIn, sandboxProcesses } from "./sandbox_processes.ts";

/** The process names of shells that run a script from `-c`. */
const SHELLS: readonly string[] = ["sh", "ash", "bash", "dash"];
/** Milliseconds between two looks at a shell's children, which cost a process each. */
const CHILDREN_POLL_MS: Millis = 250;

/** One such stop. */
export class TopDownStop {
  readonly #leader: number;
  readonly #signal: StopSignal;
  readonly #signalled = new Set<number>();

  /** `leader` leads the sandbox's process group. */
  constructor(leader: number, signal: StopSignal) {
    this.#leader = leader;
    this.#signal = signal;
  }

  /** Signals the first process. Resolves to whether there is one. */
  async begin(): Promise<boolean> {
    const program = await programIn(this.#leader);
    if (program !== undefined) this.#send(program);
    return program !== undefined;
  }

  /**
   * Follows `begin` for a process 1. Linux drops a signal that it does not handle, so the server
   * that a shell waits for would be killed without notice. This has the effect that the signal has
   * on any other shell: the script goes no further, and its children get the signal in turn.
   */
  async passShell(): Promise<void> {
    const { program: shell } = sandboxProcesses(await processTable(), this.#leader);
    if (this.#signal !== "SIGTERM" || !shell?.hasDefaultTerm) return;
    if (!SHELLS.includes(shell.name ?? "")) return;
    signal(shell.pid, "SIGSTOP");
    while (true) {
      const rows = await processTable();
      if (!rows.some(({ identity }) => identity === shell.identity)) return;
      const children = rows.filter(({ parent }) => parent === shell.pid);
      if (children.length === 0) return signal(shell.pid, "SIGKILL");
      for (const { pid } of children) this.#send(pid);
      await sleep(new SystemClock(), CHILDREN_POLL_MS);
    }
  }

  /** Signals the group's orphans. `rows` omits the sandbox's process 1, which has adopted them. */
  signalOrphans(rows: readonly ProcessRow[]): void {
    const running = new Set(rows.map(({ pid }) => pid));
    for (const { pid, group, parent = 0 } of rows) {
      if (group === this.#leader && !running.has(parent)) this.#send(pid);
    }
  }

  #send(pid: number): void {
    if (this.#signalled.has(pid)) return;
    this.#signalled.add(pid);
    signal(pid, this.#signal);
    // A suspended process could not shut down cleanly, and this one may have left the group.
    signal(pid, "SIGCONT");
  }
}

function signal(pid: number, name: Deno.Signal): void {
  try {
    Deno.kill(pid, name);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

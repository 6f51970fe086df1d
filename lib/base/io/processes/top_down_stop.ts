/**
 * Stops a sandbox's program as Docker does: only its first process gets the signal, and can then
 * let its children finish their work.
 *
 * A shell or `npm` may die of the signal without passing it on. So each process whose parent has
 * ended gets the signal in turn, once.
 */
import type { StopSignal } from "../../core/mod.ts";
import type { ProcessRow } from "./process_table.ts";
import { programIn } from "./sandbox_processes.ts";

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
    try {
      Deno.kill(pid, this.#signal);
      // A suspended process could not shut down cleanly, and this one may have left the group.
      Deno.kill(pid, "SIGCONT");
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }
}

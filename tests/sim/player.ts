import { messageOf } from "../../lib/base/core/mod.ts";
import { playRun, type Run } from "./plays.ts";

/** What came of a run: the milliseconds that it simulated, or why it failed. */
export type Outcome = { readonly simulatedMs: number } | { readonly failure: string };

/** A thread as it sees itself. */
interface Thread {
  onmessage: ((event: MessageEvent<Run>) => void) | null;
  postMessage(outcome: Outcome): void;
}

/**
 * Errors are made by the thousand where everything fails, and of what a run ends with the message
 * alone is told: nobody reads where they come from.
 */
export function forgoStacks(): void {
  Error.stackTraceLimit = 0;
}

/** Plays in this thread. */
export async function playHere(run: Run): Promise<Outcome> {
  try {
    return { simulatedMs: await playRun(run) };
  } catch (error) {
    return { failure: messageOf(error) };
  } finally {
    // The world runs on microtasks alone: let the process breathe between two runs.
    await new Promise((resolve) => setTimeout(resolve));
  }
}

/** Plays one run after another in a thread of its own: worlds share nothing. */
export class Player implements Disposable {
  #worker: Worker | undefined;

  /** Plays one run; the one before has to be over. */
  play(run: Run): Promise<Outcome> {
    const worker = this.#worker ??= new Worker(import.meta.url, { type: "module" });
    return new Promise((resolve) => {
      worker.onmessage = ({ data }: MessageEvent<Outcome>) => resolve(data);
      worker.onerror = (event) => {
        // What nobody caught ends the thread: the next run gets another.
        event.preventDefault();
        this.#worker = undefined;
        resolve({ failure: event.message });
      };
      worker.postMessage(run);
    });
  }

  [Symbol.dispose](): void {
    this.#worker?.terminate();
  }
}

if ("WorkerGlobalScope" in globalThis) {
  forgoStacks();
  const thread = self as unknown as Thread;
  thread.onmessage = async ({ data }) => thread.postMessage(await playHere(data));
}

import type { ChildProgram, Millis } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";

/** Tells a long-running command when to stop. */
export interface ShutdownSignal extends Disposable {
  /** Aborted by an OS signal, by the time limit, or when the output closes. */
  readonly signal: AbortSignal;
  /**
   * Forwards signals to a child started in this tick, until the returned function is called. It
   * reuses the existing listener, because a signal could be lost while swapping listeners.
   */
  passTo(program: Pick<ChildProgram, "signal">): () => void;
}

/** Starts listening for shutdown. Without `forMs` there is no time limit. */
export function shutdownSignal(
  context: CommandContext,
  forMs: Millis | undefined,
  which: "usual" | "every" = "usual",
): ShutdownSignal {
  const controller = new AbortController();
  const end = () => controller.abort();
  let program: Pick<ChildProgram, "signal"> | undefined;
  const stopListening = context.onEndSignal((signal) => {
    program?.signal(signal);
    end();
  }, which);
  const timer = forMs === undefined ? undefined : context.ports().clock.setTimer(forMs, end);
  void context.output.closed.then(end);
  return {
    signal: controller.signal,
    passTo: (started) => {
      program = started;
      return () => program = undefined;
    },
    [Symbol.dispose]: () => {
      stopListening();
      timer?.cancel();
    },
  };
}

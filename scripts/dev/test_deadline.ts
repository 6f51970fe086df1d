/**
 * Ends a run of `deno test` that hangs. Deno has no default timeout for tests.
 *
 * @module
 */

/** How long an interrupted run may take to exit. */
const EXIT_MS = 10_000;

/** Interrupts the run when `deadline` aborts, so that it lists its pending tests and fails. */
export async function enforceDeadline(
  run: Deno.ChildProcess,
  deadline: AbortSignal,
): Promise<void> {
  let killTimer: ReturnType<typeof setTimeout> | undefined;
  const interrupt = (): void => {
    run.kill("SIGINT");
    killTimer = setTimeout(() => run.kill("SIGKILL"), EXIT_MS);
  };
  if (deadline.aborted) interrupt();
  else deadline.addEventListener("abort", interrupt);
  await run.status;
  deadline.removeEventListener("abort", interrupt);
  clearTimeout(killTimer);
}

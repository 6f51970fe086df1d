import {
  type Clock,
  fittingLog,
  type Millis,
  onAbort,
  type Processes,
  type ProgramEnd,
  type ProgramStart,
  type Timer,
} from "../../core/mod.ts";
import { OUTPUT_LINE_CHARACTERS, OUTPUT_LINES } from "../limits.ts";
import type { Lease } from "./lease.ts";
import type { RunRecord } from "./run_record.ts";

/**
 * Runs its arguments under a watchdog. Each line of input gives the seconds that they may still
 * run. The watchdog kills the process group when those have passed, as they do if the node is
 * frozen, or when the input ends, as it does if the node dies. POSIX has no `read -t`, and the
 * watchdog is forked twice so that a program which waits for all its children does not wait for it.
 */
export const CRON_GUARD = `read -r muster_left || exit; exec 3<&0 </dev/null
( (trap "" HUP INT TERM; trap 'kill -s KILL -- "-$$"' EXIT; PATH="/bin:/usr/bin:$PATH"
  while :; do
    (sleep "$muster_left" & trap 'kill -s KILL $!; wait; exit' USR1; wait; kill -s KILL -- "-$$") &
    read -r muster_left <&3 || exit
    kill -s USR1 $!; wait
  done) & ) >/dev/null 2>&1
exec "$@" 3<&-`;

/** What to run, and what ends it early. */
export interface GuardedRun {
  readonly start: ProgramStart & { readonly stopTimeoutMs: Millis };
  readonly timeoutMs: Millis | undefined;
  /** The run is killed at once when this ends. */
  readonly lease: Pick<Lease, "signal" | "leftMs" | "onRenewed">;
  /** Stops it gracefully. Its reason is a string that says why. */
  readonly stop: AbortSignal;
  /** Gets each masked line of output. */
  print(line: string): void;
}

/** How a run ended. */
export type Ending = Pick<RunRecord, "state" | "durationMs" | "exitCode" | "reason" | "output">;

/** Runs a program to its end, but no longer than its lease. */
export async function runGuarded(
  clock: Clock,
  processes: Processes,
  { start, timeoutMs, lease, stop, print }: GuardedRun,
): Promise<Ending> {
  const lines: string[] = [];
  const keep = (line: string) => {
    print(line);
    const cut = line.slice(0, OUTPUT_LINE_CHARACTERS).toWellFormed();
    if (lines.push(cut) > OUTPUT_LINES) lines.shift();
  };
  const { promise: end, resolve: ended } = Promise.withResolvers<ProgramEnd>();
  const startedAt = clock.now();
  const process = processes.spawn(
    { ...start, command: ["sh", "-c", CRON_GUARD, "sh", ...start.command], isDaemon: true },
    { line: keep, errorLine: keep, tooLong: () => {}, writable: () => {}, ended },
  );
  const extend = () => {
    if (lease.leftMs === 0) process.kill("KILL");
    else process.write(String(Math.ceil(lease.leftMs / 1_000)));
  };
  extend();
  let stopped: string | undefined;
  let killing: Timer | undefined;
  const terminate = (why: string) => {
    stopped ??= why;
    process.kill("TERM");
    killing ??= clock.setTimer(start.stopTimeoutMs, () => process.kill("KILL"));
  };
  const limit = timeoutMs === undefined
    ? undefined
    : clock.setTimer(timeoutMs, () => terminate(`it did not end within ${timeoutMs / 1_000} s`));
  const subscriptions = [
    lease.onRenewed.subscribe(extend),
    onAbort(lease.signal, () => process.kill("KILL")),
    onAbort(stop, () => terminate(stop.reason)),
  ];
  const { code, signal } = await end;
  for (const unsubscribe of subscriptions) unsubscribe();
  limit?.cancel();
  killing?.cancel();
  const seen = {
    durationMs: Math.round(clock.now() - startedAt),
    ...code !== null && { exitCode: code },
    output: fittingLog(lines),
  };
  if (code === 0 && stopped === undefined) return { state: "succeeded", ...seen };
  if (code === null && lease.leftMs === 0) {
    return { state: "unknown", ...seen, reason: "it was killed, since its lease was not renewed" };
  }
  const reason = stopped ??
    (code === null ? `it was killed by ${signal}` : `it exited with status ${code}`);
  return { state: "failed", ...seen, reason };
}

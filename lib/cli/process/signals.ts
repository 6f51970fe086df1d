/** This platform's usual termination signals. */
const USUAL: readonly Deno.Signal[] = Deno.build.os === "windows"
  ? ["SIGINT", "SIGBREAK"]
  : ["SIGINT", "SIGTERM"];

/** Signal numbers, for exit codes. */
const NUMBERS: Readonly<Record<string, number>> = {
  SIGHUP: 1,
  SIGINT: 2,
  SIGTERM: 15,
  SIGBREAK: 21,
};

/**
 * The catchable signals that would terminate the process. Excluded are SIGPIPE, which Deno ignores,
 * and faults (SIGSEGV, SIGBUS, SIGTRAP), which would recur forever.
 */
const EVERY: readonly Deno.Signal[] = Deno.build.os === "windows"
  ? ["SIGINT", "SIGBREAK", "SIGHUP"]
  : [
    "SIGINT",
    "SIGTERM",
    "SIGHUP",
    "SIGQUIT",
    "SIGABRT",
    "SIGUSR1",
    "SIGUSR2",
    "SIGALRM",
    "SIGVTALRM",
    "SIGPROF",
    "SIGXCPU",
    "SIGXFSZ",
    "SIGSYS",
    ...(Deno.build.os === "linux" ? ["SIGSTKFLT", "SIGIO", "SIGPWR"] as const : []),
  ];

/** Which signals to handle: SIGINT and SIGTERM, also SIGHUP, or every catchable fatal one. */
export type SignalChoice = "usual" | "with-hangup" | "every";

const SIGNALS: Readonly<Record<SignalChoice, readonly Deno.Signal[]>> = {
  "usual": USUAL,
  "with-hangup": [...USUAL, "SIGHUP"],
  "every": EVERY,
};

/** The exit code that shells report for a process killed by this signal. */
export function exitCodeOfSignal(signal: string): number {
  return 128 + (NUMBERS[signal] ?? 0);
}

/** Calls `callback` on each termination signal. The returned function stops listening. */
export function onEndSignal(
  callback: (signal: string) => void,
  which: SignalChoice = "usual",
): () => void {
  const signals = SIGNALS[which];
  const listeners = signals.map((signal) => [signal, () => callback(signal)] as const);
  for (const [signal, listener] of listeners) Deno.addSignalListener(signal, listener);
  return () => {
    for (const [signal, listener] of listeners) Deno.removeSignalListener(signal, listener);
  };
}

/** The signals that `main.ts` caught while the program was loading. */
export interface EarlySignals {
  /** Returns them and stops listening, leaving signals to another listener or the default. */
  take(): string[];
}

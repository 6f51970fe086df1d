import { ACCESS_CODES, CannotRun, ClusterError } from "../base/core/mod.ts";

/** The exit codes. Scripts may rely on them. */
export const EXIT = {
  /** Success. */
  done: 0,
  /** Any failure without a more specific code. */
  failed: 1,
  /** Invalid arguments. */
  usage: 2,
  /** No cluster was reached. */
  noCluster: 3,
  /** The cluster refused the request. */
  refused: 4,
  /** The child program is not executable (shell convention). */
  notExecutable: 126,
  /** The child program was not found (shell convention). */
  noSuchProgram: 127,
} as const;

/** One of the exit codes. */
export type ExitCode = typeof EXIT[keyof typeof EXIT];

const REFUSED: ReadonlySet<string> = new Set([
  "NOT_SUPPORTED",
  "NAME_TAKEN",
  "ADDRESS_TAKEN",
  "OTHER_CLUSTER",
  "ENGINE_MISMATCH",
  "REMOVED",
  "PROTOCOL_MISMATCH",
  "NOT_A_MEMBER",
  "DIVERGED",
  "NEWER_CLUSTER",
  "RUNS_ELSEWHERE",
  ...ACCESS_CODES,
]);

/** Maps a thrown value to an exit code. */
export function exitCodeOf(thrown: unknown): ExitCode {
  if (thrown instanceof UsageError) return EXIT.usage;
  if (thrown instanceof CannotRun) return thrown.exitCode;
  if (!(thrown instanceof ClusterError)) return EXIT.failed;
  // `UNREACHABLE` does not count: the cluster answered, and only one member is unreachable.
  if (thrown.code === "NO_CLUSTER") return EXIT.noCluster;
  // An error with a cause is local, like a failed bind, and not a refusal by the cluster.
  if (REFUSED.has(thrown.code) && thrown.cause === undefined) return EXIT.refused;
  return EXIT.failed;
}

/** Invalid arguments, with exit code 2. The message says what to type instead. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  /** The missing flag, if that is the problem. */
  readonly missing: string | undefined;

  constructor(message: string, options: ErrorOptions & { missing?: string } = {}) {
    const { missing, ...rest } = options;
    super(message, rest);
    this.missing = missing;
  }
}

/** Converts a `TypeError` from option validation into a {@linkcode UsageError}. */
export function aboutFlags(thrown: unknown): unknown {
  return thrown instanceof TypeError ? new UsageError(thrown.message, { cause: thrown }) : thrown;
}

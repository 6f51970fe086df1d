import {
  ClusterError,
  type ErrorData,
  isInDoubt,
  jsonWithoutSecrets,
  legibleLines,
  messageOf,
  withoutSecrets,
} from "../../base/core/mod.ts";
import type { Output } from "../context.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { UsageError } from "../exit_code.ts";

/** What was thrown, as `--json` prints it. */
export function errorData(thrown: unknown): ErrorData {
  if (thrown instanceof ClusterError) return thrown.toJSON();
  const code = thrown instanceof UsageError ? "BAD_REQUEST" : "FAILED";
  return { code, message: messageOf(thrown), retryable: false };
}

/** Redacts passwords and tokens in our own stderr lines, but not in those of child programs. */
export function hidingSecrets(output: Output): Output {
  const err = (line: string): void =>
    output.err(line.startsWith("muster: ") ? withoutSecrets(line) : line);
  return Object.create(output, { err: { value: err } });
}

/** Prints an error as `muster: MESSAGE`, or as one line of JSON. */
export function reportError(output: Output, thrown: unknown, asJson: boolean): void {
  if (asJson) {
    const { code, message, retryable, details } = jsonWithoutSecrets(errorData(thrown));
    output.err(jsonLine({ code, message, retryable, ...(details ? { details } : {}) }));
    return;
  }
  // Only our own messages may span lines; one from the network stays on one line.
  const isOurs = thrown instanceof UsageError;
  const message = withoutSecrets(messageOf(thrown));
  output.err(
    `muster: ${isOurs ? message.split("\n").map(sanitize).join("\n") : sanitize(message)}`,
  );
  for (const line of workerLinesOf(thrown)) output.err(line);
  if (isInDoubt(thrown)) output.err("The operation may still have taken effect");
  // An unexpected error is a bug, and its report needs the stack.
  const isForeseen = isOurs || thrown instanceof ClusterError;
  if (!isForeseen && thrown instanceof Error && thrown.stack !== undefined) {
    output.err(withoutSecrets(thrown.stack).split("\n").map(sanitize).join("\n"));
  }
}

/** The failed worker's last log lines, if the error carries them. */
export function workerLinesOf(thrown: unknown): string[] {
  const log = thrown instanceof ClusterError ? thrown.details?.["log"] : undefined;
  return Array.isArray(log) ? log.map(String).flatMap(legibleLines).map((line) => `  ${line}`) : [];
}

import {
  ClusterError,
  EncodedJson,
  type Json,
  MESSAGE_DEPTH,
  nestingFault,
  piecesBytes,
} from "../../base/core/mod.ts";
import { COMMAND_BYTES } from "./limits.ts";

/** A command's maximum depth. An `append` adds three levels: message, array and entry. */
const COMMAND_LEVELS = MESSAGE_DEPTH - 3;

/**
 * Checks that a command fits in an `append`. One that did not would block the log forever, and the
 * state machine validates commands only after they are committed.
 *
 * @throws {ClusterError} `TOO_LARGE` or `BAD_REQUEST`.
 */
export function checkCommandFits(command: Json): void {
  const fault = nestingFault(command, COMMAND_LEVELS);
  if (fault !== undefined) {
    const how = fault === "too-deep"
      ? `is nested deeper than ${COMMAND_LEVELS} levels`
      : 'has a key named "__proto__"';
    throw new ClusterError("BAD_REQUEST", `The command ${how}`);
  }
  const text = EncodedJson.split(command);
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  if (typeof text === "string" && text.length * 3 <= COMMAND_BYTES) return;
  const bytes = piecesBytes(text);
  if (bytes <= COMMAND_BYTES) return;
  throw new ClusterError(
    "TOO_LARGE",
    `A command of ${bytes} bytes is over the limit of ${COMMAND_BYTES} bytes`,
    { details: { bytes, limit: COMMAND_BYTES } },
  );
}

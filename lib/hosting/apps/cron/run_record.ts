import {
  array,
  expect,
  integer,
  object,
  oneOf,
  type TypeOf,
} from "../../../base/core/shapes/mod.ts";
import { FAILURE_CHARACTERS, OUTPUT_LINE_CHARACTERS, OUTPUT_LINES } from "../limits.ts";

const text = (characters: number) =>
  expect("a short string", (value) => typeof value === "string" && value.length <= characters);

const runRecord = object({
  state: oneOf("running", "succeeded", "failed", "unknown"),
  member: text(OUTPUT_LINE_CHARACTERS),
  release: integer(0),
  startedAt: integer(0, 8.64e15),
}, {
  durationMs: integer(0),
  exitCode: integer(0),
  reason: text(FAILURE_CHARACTERS),
  output: array(text(OUTPUT_LINE_CHARACTERS), OUTPUT_LINES),
});

/** The stored reason of a run that a clean stop has ended. */
export const STOPPED_WITH_NODE = "it was stopped with its node";

/** What is stored about a run: as its job's checkpoint before it starts, and then as the result. */
export type RunRecord = TypeOf<typeof runRecord>;

/** Reads a checkpoint or result, which a member that is not trusted may have written. */
export function readRecord(value: unknown): RunRecord | undefined {
  try {
    runRecord(value, "run");
    return value as RunRecord;
  } catch {
    return undefined;
  }
}

/** The record of a run whose member lost its lease. */
export function lost(record: RunRecord): RunRecord {
  const reason = `${record.member} went down or was cut off before it recorded the outcome`;
  return { ...record, state: "unknown", reason };
}

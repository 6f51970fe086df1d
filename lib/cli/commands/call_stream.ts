import { ClusterError, type Json, messageOf, type Millis } from "../../base/core/mod.ts";
import { readFed, type Stream } from "../../base/streams/mod.ts";
import { durationOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { jsonLines } from "../arguments/input_lines.ts";
import { parseBody } from "../arguments/json_body.ts";
import type { CommandContext } from "../context.ts";
import { jsonLine } from "../terminal/mod.ts";

/** Characters of unwritten output at which the command stops reading the stream. */
const OUTPUT_CHARACTERS = 65_536;

/** The value of `--idle`. */
export function idleOf(args: ParsedArguments): Millis | undefined {
  return args.text("idle") === "0" ? 0 : durationOf(args, "idle");
}

/** Prints a stream's chunks and its result, no faster than the output is read. */
export async function printStream(
  stream: Stream,
  args: ParsedArguments,
  context: CommandContext,
): Promise<void> {
  const { output } = context;
  const isWrapped = args.isOn("json");
  void output.closed.then(() => stream.cancel());
  try {
    for await (const chunk of readFed(stream, args.isOn("input") ? inputChunks(context) : [])) {
      output.out(jsonLine(isWrapped ? { chunk } : chunk));
      if (output.waitingCharacters > OUTPUT_CHARACTERS) await output.flush();
    }
  } catch (error) {
    if (output.isClosed) return;
    throw error;
  }
  const result = await stream.result;
  if (isWrapped || result !== null) output.out(jsonLine(isWrapped ? { result } : result));
}

async function* inputChunks(context: CommandContext): AsyncGenerator<Json> {
  const { bytes } = await context.openInput("-");
  for await (const { number, text } of jsonLines(bytes, "the standard input")) {
    try {
      yield parseBody(text, "chunk");
    } catch (cause) {
      const [reason] = messageOf(cause).split("\n");
      throw new ClusterError("BAD_REQUEST", `Input line ${number}: ${reason}`, { cause });
    }
  }
}

/** Asks the operator before a command replaces or deletes data. */
import { ClusterError } from "../../base/core/mod.ts";
import { type Flag, hasFlag, type ParsedArguments } from "./flags.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";
import { sanitize } from "../terminal/mod.ts";

/** Answers the question of `confirm`. */
export const YES_FLAG: Flag = { name: "yes", summary: "do not ask; needed without a terminal" };

/** Whether the command line has `--yes`. Its environment variable does not count. */
export function hasConsent(args: ParsedArguments): boolean {
  return hasFlag(args, "yes") && args.isOn("yes");
}

/**
 * Throws unless the operator agrees to `action`, which completes "This will …". With `name`, the
 * operator must type that instead of "y".
 */
export async function confirm(
  args: ParsedArguments,
  context: CommandContext,
  action: string,
  name?: string,
): Promise<void> {
  if (hasConsent(args)) return;
  const streams = context.standardStreams?.();
  if (!streams?.isInteractive()) throw new UsageError(`This would ${action}: confirm with --yes`);
  await context.output.flush();
  const prompt = name === undefined ? "Continue? [y/N]" : `To continue, type ${name}:`;
  const question = `This will ${sanitize(action)}. ${prompt} `;
  await streams.write("err", new TextEncoder().encode(question));
  // A terminal delivers one line for each read.
  const { value: answer } = await streams.read()[Symbol.asyncIterator]().next();
  const typed = new TextDecoder().decode(answer).trim();
  if (name === undefined ? /^y(es)?$/i.test(typed) : typed === name) return;
  throw new ClusterError("CANCELLED", "Cancelled: no data was changed");
}

import { ClusterError } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import { type ParsedArguments, variableOf } from "./flags.ts";
import { UsageError } from "../exit_code.ts";

/** The omitted flags whose environment variables we have no permission to read. */
export function unreadFlags(
  context: CommandContext,
  flags: readonly string[],
  given: ParsedArguments,
): string[] {
  const mayRead = context.mayReadVariable;
  if (mayRead === undefined) return [];
  const isGiven = (name: string) => given.text(name) !== undefined || given.isOn(name);
  return flags.filter((name) => !isGiven(name) && !mayRead(variableOf(name)));
}

/**
 * Adds a hint to an error that the variable of an `unread` flag could have prevented. Otherwise a
 * user who set the variable would not know why it was ignored.
 */
export function withVariableHint(thrown: unknown, unread: readonly string[]): unknown {
  const hint = variableHint(flagsThatHelp(thrown).filter((name) => unread.includes(name)));
  if (hint === "") return thrown;
  if (thrown instanceof UsageError) return new UsageError(thrown.message + hint);
  if (!(thrown instanceof ClusterError)) return thrown;
  return ClusterError.from({ ...thrown.toJSON(), message: thrown.message + hint });
}

/** A message suffix saying that these flags' variables need `--allow-env`. */
export function variableHint(flags: readonly string[]): string {
  if (flags.length === 0) return "";
  const verb = flags.length === 1 ? "is" : "are";
  return `; ${flags.map(variableOf).join(" and ")} ${verb} ignored without --allow-env`;
}

/** The flags whose absence can cause this error. */
function flagsThatHelp(thrown: unknown): readonly string[] {
  if (thrown instanceof UsageError) return thrown.missing === undefined ? [] : [thrown.missing];
  if (!(thrown instanceof ClusterError)) return [];
  const missing = thrown.details?.["missing"];
  return typeof missing === "string" ? [missing] : HELP[thrown.code] ?? [];
}

const HELP: Readonly<Record<string, readonly string[]>> = {
  NO_CLUSTER: ["clusterip", "makeMasterOnError"],
  ADDRESS_TAKEN: ["myport"],
  TIMEOUT: ["timeout"],
};

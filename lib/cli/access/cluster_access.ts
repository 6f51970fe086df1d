import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { type Flag, hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import type { Access } from "./shown_token.ts";

/** Chooses a login by name. */
export const CONTEXT_FLAG: Flag = {
  name: "context",
  value: "CONTEXT",
  summary: "use this saved login",
};

const ACCESS_FLAGS: readonly Flag[] = [
  {
    name: "token",
    value: "@FILE",
    summary: "access token for a secured cluster: the token, @FILE, or - for stdin",
  },
  CONTEXT_FLAG,
];

/** A command's flags, plus the access flags if it connects to a cluster. */
export function flagsOf({ name, flags }: Command): readonly Flag[] {
  const asksCluster = name !== "" && flags.some((flag) => flag.name === "clusterip");
  const hasToken = flags.some((flag) => flag.name === "token");
  return asksCluster && !hasToken ? [...flags, ...ACCESS_FLAGS] : flags;
}

/**
 * Resolves a command's credentials from `--token` or a saved login.
 *
 * @throws {UsageError} for an invalid token or an unknown login.
 */
export async function withAccess(
  command: Command,
  args: ParsedArguments,
  context: CommandContext,
): Promise<Access> {
  // `--context none` turns off MUSTER_TOKEN, but not the flag.
  const isPlain = flagsOf(command) === command.flags || command.connectsItself?.(args) ||
    (args.text("context") === "none" && !hasFlag(args, "token"));
  if (isPlain) return { context, addresses: [] };
  // Loaded lazily, because a node does not need it.
  const { accessOf } = await import("./shown_token.ts");
  return await accessOf(args, context, command);
}

/** Uses a login's addresses as the default for `--clusterip`. */
export function withAddresses(
  given: ParsedArguments,
  addresses: readonly string[],
): ParsedArguments {
  if (addresses.length === 0 || given.texts("clusterip").length > 0) return given;
  const texts = (name: string) => name === "clusterip" ? [...addresses] : given.texts(name);
  return { ...given, texts };
}

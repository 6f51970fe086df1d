import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import type { Access } from "./shown_token.ts";

/** Chooses a login by name. */
export const CONTEXT_FLAG: Flag = {
  name: "context",
  value: "CONTEXT",
  summary: "use this saved login",
};

/** What lets a command use a secured cluster. */
const ACCESS_FLAGS: readonly Flag[] = [
  {
    name: "token",
    value: "@FILE",
    summary: "access token for a secured cluster: the token, @FILE, or - for stdin",
  },
  CONTEXT_FLAG,
];

/** All flags of a command: one that asks a cluster may have to show who asks. */
export function flagsOf({ name, flags }: Command): readonly Flag[] {
  const asksCluster = name !== "" && flags.some((flag) => flag.name === "clusterip");
  const hasToken = flags.some((flag) => flag.name === "token");
  return asksCluster && !hasToken ? [...flags, ...ACCESS_FLAGS] : flags;
}

/**
 * Lets a command use the cluster that its flags mean: with `--token`, or as a person who logged in.
 *
 * @returns the context to run it in, and the addresses of a cluster that is known from a login.
 * @throws {UsageError} when it is not a token, or no such cluster is known.
 */
export async function withAccess(
  command: Command,
  args: ParsedArguments,
  context: CommandContext,
): Promise<Access> {
  const isPlain = flagsOf(command) === command.flags || args.text("context") === "none";
  if (isPlain) return { context, addresses: [] };
  // A node needs nothing of it.
  const { accessOf } = await import("./shown_token.ts");
  return await accessOf(args, context, command.meansLocalNode?.(args));
}

/** The members of a login stand for `--clusterip` where that was not said. */
export function withAddresses(
  given: ParsedArguments,
  addresses: readonly string[],
): ParsedArguments {
  if (addresses.length === 0 || given.texts("clusterip").length > 0) return given;
  const texts = (name: string) => name === "clusterip" ? [...addresses] : given.texts(name);
  return { ...given, texts };
}

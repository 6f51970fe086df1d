import { portsWithToken } from "../../client/mod.ts";
import type { CommandContext } from "../context.ts";
import { readContexts, type SavedCluster } from "./contexts.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { readToken } from "../startup/security_flags.ts";
import { UsageError } from "../exit_code.ts";
import { lookUpVoters } from "./voter_addresses.ts";

/** How a command uses a cluster. */
export interface Access {
  /** What to run it in. */
  readonly context: CommandContext;
  /** Members of a cluster that is known from a login; empty: those that the flags name. */
  readonly addresses: readonly string[];
  /** To be called when it is done. */
  readonly done?: () => Promise<void>;
}

/**
 * Which token a command shows: that of `--token`, or of a cluster that a person logged in to.
 *
 * @throws {UsageError} when it is not a token, or no such cluster is known.
 */
export async function accessOf(args: ParsedArguments, context: CommandContext): Promise<Access> {
  const given = args.text("token");
  if (given !== undefined) {
    return { context: await secured(context, given), addresses: [] };
  }
  // Other members than those of a login mean another cluster, unless the user says so.
  const isNamed = args.text("context") !== undefined;
  if (!isNamed && args.texts("clusterip").length > 0) return { context, addresses: [] };
  const found = await savedCluster(args.text("context"), context);
  if (found === undefined) return { context, addresses: [] };
  const { name, saved } = found;
  const own = await secured(context, saved.token);
  const done = () => lookUpVoters(name, saved, own);
  return { context: own, addresses: saved.addresses, done };
}

async function savedCluster(
  named: string | undefined,
  context: CommandContext,
): Promise<{ name: string; saved: SavedCluster } | undefined> {
  const { current, contexts } = await readContexts(context);
  const name = named ?? current;
  if (name === undefined) return undefined;
  const saved = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (saved !== undefined) return { name, saved };
  if (named === undefined) return undefined;
  const known = Object.keys(contexts).join(", ") || "none";
  throw new UsageError(
    `There is no login "${name}" (${known}): muster login HOST:PORT --token @FILE`,
  );
}

/** The same machine, whose links are secured and show that token. */
async function secured(context: CommandContext, text: string): Promise<CommandContext> {
  const token = await readToken(text, context);
  if (token.kind === "voter" || token.kind === "join") {
    throw new UsageError(
      "That token lets machines in: to use the cluster ask for a client's token",
    );
  }
  const ports = await portsWithToken(await context.securedPorts(), context.ports(), token);
  return { ...context, ports: () => ports };
}

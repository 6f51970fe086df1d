import { isLoopback } from "../../base/core/mod.ts";
import { connectAs } from "../../messaging/client/mod.ts";
import type { HttpPlan } from "../../console_api/mod.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { FurtherPart } from "../../node/mod.ts";
import { aboutFlags, UsageError } from "../exit_code.ts";

/**
 * Loads the HTTP part if `--http` is given. Throws `UsageError` if the address is invalid or would
 * expose tokens on the network.
 */
export async function httpOf(
  args: ParsedArguments,
  context: Pick<CommandContext, "listenForHttp" | "ports" | "securedPorts">,
): Promise<FurtherPart[]> {
  const text = args.text("http");
  const names = args.texts("http-name");
  if (text === undefined) {
    if (names.length === 0) return [];
    throw new UsageError("--http-name needs --http PORT");
  }
  const { HttpPart, readHttpPlan } = await import("../../console_api/mod.ts");
  const sources = { text: args.sourceOf("http"), names: args.sourceOf("http-name") };
  let plan: HttpPlan;
  try {
    plan = readHttpPlan(text, names, sources);
  } catch (error) {
    throw aboutFlags(error);
  }
  if (args.isOn("deploys") && args.isOn("insecure") && !isLoopback(plan.address.host)) {
    throw new UsageError(
      `Refusing --deploys with --insecure and HTTP on ${plan.address.host}: anybody who reaches ` +
        "the port could run code on this machine; use --secure or --token",
    );
  }
  const listen = await context.listenForHttp();
  const connect = connectAs(() => context.ports(), () => context.securedPorts());
  return [(below, node) => new HttpPart(node, below, plan, { listen, connect })];
}

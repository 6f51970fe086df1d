import { APPLICATIONS, type AppView } from "../../hosting/apps/protocol/mod.ts";
import { withClient } from "../access/with_client.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { APP_PROBLEMS_MS } from "../limits.ts";
import { sanitize } from "../terminal/mod.ts";

/** The warnings about an application's live release; none if the master does not answer. */
export async function appWarnings(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
): Promise<readonly string[]> {
  return (await briefView(args, context, app))?.warnings ?? [];
}

/** An application, unless the master does not answer soon. */
export function briefView(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
): Promise<AppView | undefined> {
  return withClient(
    args,
    context,
    ({ client, timeoutMs }) =>
      APPLICATIONS.call(
        { op: "show", app },
        (service, body) => client.call({ service, body, timeoutMs }),
      ),
    { wholeMs: APP_PROBLEMS_MS },
  ).catch(() => undefined);
}

/** A warning as commands print it. */
export function warningLine(warning: string): string {
  return `Warning: ${sanitize(warning)}`;
}

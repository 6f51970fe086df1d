import { ClusterError, type Json, type JsonObject } from "../../core/mod.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { withClient } from "./with_client.ts";

/** The security administration service, which every voter offers. */
export const SECURITY_SERVICE = "muster.security";

/**
 * Sends a security administration request.
 *
 * @throws {ClusterError} `FORBIDDEN` without an admin token, `NOT_SECURED` on an unsecured cluster.
 */
export async function askSecurity(
  args: ParsedArguments,
  context: CommandContext,
  body: JsonObject,
): Promise<JsonObject> {
  return await withClient(args, context, async ({ client, timeoutMs, ask }) => {
    const request = {
      service: SECURITY_SERVICE,
      body: body as Json,
      // Only the connected member has seen the token.
      node: client.node.id,
      timeoutMs,
    };
    try {
      return await client.call(request) as JsonObject;
    } catch (error) {
      // Unsecured clusters lack this service, but so do secured ones of earlier versions.
      const isPlain = ClusterError.from(error).code === "UNKNOWN_SERVICE" &&
        (await ask({ type: "status" }))["security"] === undefined;
      if (!isPlain) throw error;
      throw new ClusterError(
        "NOT_SECURED",
        "This cluster is not secured: it has no tokens or CA. Create a secured cluster with " +
          "muster --secure --makeMasterOnError",
      );
    }
  });
}

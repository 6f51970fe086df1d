import { ClusterError, type Json, type JsonObject } from "../../core/mod.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { withClient } from "./with_client.ts";

/** What operators ask of the security of a cluster, by a service that every voter has. */
export const SECURITY_SERVICE = "muster.security";

/**
 * Asks the cluster to do something about its tokens or roles.
 *
 * @throws {ClusterError} `FORBIDDEN` without an admin's token, `NOT_SECURED` if all is plain.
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
      // The member that the token was shown to: no other is told of it.
      node: client.node.id,
      timeoutMs,
    };
    try {
      return await client.call(request) as JsonObject;
    } catch (error) {
      // A plain cluster has no such service; neither had a secured one of an earlier version.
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

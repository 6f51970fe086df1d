import { ClusterError, type Json, type JsonObject } from "../../core/mod.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { type ClusterAccess, withClient } from "./with_client.ts";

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
  return await withClient(
    args,
    context,
    (access) => askSecured(access, SECURITY_SERVICE, body as Json, "it has no tokens or CA"),
  );
}

/** Calls a service that only secured members have. `lack` says what an open cluster cannot do. */
export async function askSecured(
  { client, timeoutMs, ask }: ClusterAccess,
  service: string,
  body: Json,
  lack: string,
): Promise<JsonObject> {
  try {
    // Only the connected member has seen the token.
    return await client.call({ service, body, node: client.node.id, timeoutMs }) as JsonObject;
  } catch (error) {
    // Unsecured clusters lack this service, but so do secured ones of earlier versions.
    const isPlain = ClusterError.from(error).code === "UNKNOWN_SERVICE" &&
      (await ask({ type: "status" }))["security"] === undefined;
    if (!isPlain) throw error;
    throw new ClusterError(
      "NOT_SECURED",
      `This cluster is not secured: ${lack}. Create a secured cluster with ` +
        "muster --secure --makeMasterOnError",
    );
  }
}

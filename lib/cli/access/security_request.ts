import { ClusterError, type Json, type JsonObject } from "../../base/core/mod.ts";
import { type ClusterAccess, type ClusterTarget, withConnection } from "./with_client.ts";

/** The security administration service, which every voter offers. */
export const SECURITY_SERVICE = "muster.security";

/**
 * Sends a security administration request.
 *
 * @throws {ClusterError} `FORBIDDEN` without an admin token, `NOT_SECURED` on an unsecured cluster.
 */
export async function askSecurity(target: ClusterTarget, body: JsonObject): Promise<JsonObject> {
  return await withConnection(
    target,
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

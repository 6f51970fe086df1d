import { ClusterError, type Json, type JsonObject } from "../../base/core/mod.ts";
import type { ReplyIn } from "../../base/core/shapes/mod.ts";
import { Doubt } from "../../cluster/state/access/mod.ts";
import {
  type ADMIN_OPERATIONS,
  SECURITY,
  type SecurityRequest,
} from "../../cluster/security/rules/operations/mod.ts";
import { askThroughElection, type RetryTerms } from "./through_election.ts";
import type { ClusterAccess, ClusterTarget } from "./with_client.ts";

/** A request to a service that only secured members have. */
export interface SecuredRequest extends RetryTerms {
  readonly service: string;
  readonly body: Json;
  /** What an open cluster cannot do. */
  readonly lack: string;
}

/**
 * Sends a security administration request.
 *
 * @throws {ClusterError} `FORBIDDEN` without an admin token, `NOT_SECURED` on an unsecured cluster.
 */
export function askSecurity<Op extends SecurityRequest["op"]>(
  target: ClusterTarget,
  request: SecurityRequest & { op: Op },
): Promise<ReplyIn<typeof ADMIN_OPERATIONS[Op]>> {
  return SECURITY.call<Op>(request, (service, body) =>
    askSecured(target, {
      service,
      body,
      lack: "it has no tokens or CA",
      isRepeatable: ["token-list", "role-list", "role-put", "ca-status"].includes(request.op),
      wholeMs: target.timeoutMs,
    }));
}

/**
 * Sends a request, and retries it during an election.
 *
 * @param doubt is set if an attempt before the last may have taken effect.
 */
export async function askSecured(
  target: ClusterTarget,
  request: SecuredRequest,
  doubt: Doubt = new Doubt(),
): Promise<JsonObject> {
  return await askThroughElection(target, request, doubt, (access) => askOnce(access, request));
}

async function askOnce(
  { client, timeoutMs }: ClusterAccess,
  { service, body, lack }: SecuredRequest,
): Promise<JsonObject> {
  try {
    // Only the connected member has seen the token.
    return await client.call({ service, body, node: client.node.id, timeoutMs }) as JsonObject;
  } catch (error) {
    if (ClusterError.from(error).code !== "UNKNOWN_SERVICE") throw error;
    throw new ClusterError(
      "NOT_SECURED",
      `This cluster is not secured: ${lack}. Create a secured cluster with ` +
        "muster --secure --makeMasterOnError",
    );
  }
}

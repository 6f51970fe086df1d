import {
  CALL_TIMEOUT_MS,
  ClusterError,
  type Json,
  type JsonObject,
  retry,
} from "../../base/core/mod.ts";
import type { ReplyIn } from "../../base/core/shapes/mod.ts";
import { Doubt, mayBeDone } from "../../cluster/state/access/mod.ts";
import { ELECTION_RETRY_MS } from "../limits.ts";
import {
  type ADMIN_OPERATIONS,
  SECURITY,
  type SecurityRequest,
} from "../../cluster/security/rules/operations/mod.ts";
import { type ClusterAccess, type ClusterTarget, withConnection } from "./with_client.ts";

/** The errors of an election, or of a member that stops or fails. */
export const ELECTION_CODES: ReadonlySet<string> = new Set([
  "NO_QUORUM",
  "NOT_MASTER",
  "UNREACHABLE",
  "SHUTTING_DOWN",
]);

/** A request to a service that only secured members have. */
export interface SecuredRequest {
  readonly service: string;
  readonly body: Json;
  /** What an open cluster cannot do. */
  readonly lack: string;
  /** Whether it may take effect twice. Otherwise it is sent again only after a certain refusal. */
  readonly isRepeatable: boolean;
  /** For all attempts together. Default: one call's timeout, after connecting. */
  readonly wholeMs?: number | undefined;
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
  const { clock } = target.ports;
  const deadline = clock.now() + (request.wholeMs ?? CALL_TIMEOUT_MS);
  const attempt = (failures: number) => {
    const wholeMs = failures === 0
      ? request.wholeMs
      : Math.max(1, Math.ceil(deadline - clock.now()));
    return withConnection(target, (access) => askOnce(access, request), { wholeMs });
  };
  const shouldRetry = (thrown: unknown) => {
    const error = ClusterError.from(thrown);
    if (!ELECTION_CODES.has(error.code)) return false;
    if (!request.isRepeatable) return !mayBeDone(error);
    doubt.isUnknown ||= mayBeDone(error);
    return true;
  };
  return await retry(clock, attempt, { pauseMs: ELECTION_RETRY_MS, deadline, shouldRetry });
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

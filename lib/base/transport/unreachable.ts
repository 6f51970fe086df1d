import {
  type Address,
  ClusterError,
  type ClusterId,
  formatAddress,
  type LinkFailure,
  type NodeId,
  type UnreachableKind,
} from "../core/mod.ts";
import type { Welcome } from "./handshake.ts";

/** Certificate refusals, which are not transient. */
const JUDGED: ReadonlySet<string> = new Set([
  "WRONG_AUTHORITY",
  "CERTIFICATE_EXPIRED",
  "CERTIFICATE_NOT_YET_VALID",
]);

/** Classifies a failed dial of a member. `refusal` is the peer's error, if it sent one. */
export function unreachableKind(
  node: NodeId,
  failure: LinkFailure,
  refusal: ClusterError | undefined,
): UnreachableKind {
  if (refusal !== undefined) {
    // A member that is still joining refuses with its own id: it is there, only not ready.
    const isThere = refusal.details?.["node"] === node;
    if (isThere && !JUDGED.has(refusal.code)) return "timeout";
    if (refusal.code === "OTHER_CLUSTER") return "other-cluster";
    const isOther = ["NOT_A_MEMBER", "SELF", "IDENTITY_MISMATCH"].includes(refusal.code);
    return isOther ? "other-node" : "unreachable";
  }
  if (failure.kind === "refused" || failure.kind === "unreachable") return failure.kind;
  if (failure.kind === "rejected") return "not-muster";
  return failure.kind === "timeout" ? "timeout" : "unreachable";
}

/** Classifies a welcome from the wrong node or cluster; `undefined` if the member answered. */
export function replacedBy(
  { cluster: answering, node: { id, name } }: Welcome,
  node: NodeId,
  cluster: ClusterId | undefined,
): { kind: UnreachableKind; failure: LinkFailure } | undefined {
  if (id === node && answering === cluster) return undefined;
  const isOtherCluster = answering !== undefined && answering !== cluster;
  const who = isOtherCluster ? "a node of another cluster" : name;
  return {
    kind: isOtherCluster ? "other-cluster" : "other-node",
    failure: { kind: "rejected", message: `${who} listens there now` },
  };
}

/** The error for a caller that needed a link to that address. */
export function unreachable(address: Address | string, failure: LinkFailure): ClusterError {
  const where = typeof address === "string" ? address : formatAddress(address);
  return new ClusterError("UNREACHABLE", `Cannot reach ${where}: ${failure.message}`);
}

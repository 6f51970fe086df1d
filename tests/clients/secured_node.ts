import type { Node } from "../../lib/mod.ts";
import type { LocalCluster } from "../support/local_cluster.ts";

/** Founds a secured cluster. */
export function foundSecured(cluster: LocalCluster): Promise<Node> {
  return cluster.found({ secure: true, profile: "local", onTokens: () => {} });
}

/** Creates a token with the built-in role of that name. */
export async function tokenFor(node: Node, kind: "client" | "admin" = "client"): Promise<string> {
  const made = await node.call("muster.security", { op: "token-create", kind, roles: [kind] });
  return (made as { token: string }).token;
}

import type { Json, Node } from "../../lib/mod.ts";

/** All that a member has, as a backup holds it. */
export async function backupOf(node: Node): Promise<{ term: Json; chunks: Json[] }> {
  const ask = async (body: Record<string, Json>) =>
    await node.call("muster.backup", body, { node: node.id }) as Record<string, Json>;
  const { backup = null, node: from = null, term = null } = await ask({ op: "begin" });
  const chunks: Json[] = [];
  for (let part = 0;; part++) {
    const { chunk = null, last } = await ask({ op: "chunk", backup, node: from, part });
    if (last === true) return { term, chunks };
    chunks.push(chunk);
  }
}

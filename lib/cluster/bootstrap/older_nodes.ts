import { type Capability, ClusterError } from "../../base/core/mod.ts";

/** A version, a capability that it was the first to have, and the tables that it added. */
interface Release {
  readonly version: string;
  readonly capability: Capability;
  readonly tables: readonly string[];
}

/** The releases that added replicated tables, newest first. A new table needs a row. */
export const TABLE_RELEASES: readonly Release[] = [
  { version: "0.8.0", capability: "apps-0.8", tables: ["appfields8"] },
  { version: "0.7.0", capability: "apps-0.7", tables: ["appfields7"] },
  {
    version: "0.6.0",
    capability: "apps-0.6",
    tables: ["appfields6", "replies", "alerts", "appstores"],
  },
  { version: "0.5.0", capability: "apps-0.5", tables: ["appfields", "backups", "dequeue", "hold"] },
  {
    version: "0.4.0",
    capability: "operations",
    tables: ["certificates", "compensation", "onephase", "secret-reserve"],
  },
  { version: "0.3.0", capability: "deploys", tables: ["apps", "secrets", "workflows"] },
  {
    version: "0.2.0",
    capability: "routes",
    tables: ["epoch", "interrupted-rotation", "queues", "role-actions", "routes", "transactions"],
  },
];

/**
 * Refuses a joining node that does not know a table in use, and so would stop on reading the log.
 *
 * @param hasUsed whether the cluster has used a table.
 * @throws {ClusterError} `NEWER_CLUSTER`, with the oldest version that can join.
 */
export function checkNewEnough(
  name: string,
  capabilities: readonly Capability[],
  hasUsed: (table: string) => boolean,
): void {
  const needed = TABLE_RELEASES.find(({ capability, tables }) =>
    !capabilities.includes(capability) && tables.some(hasUsed)
  );
  if (needed === undefined) return;
  const { version } = needed;
  const tables = needed.tables.filter(hasUsed);
  throw new ClusterError(
    "NEWER_CLUSTER",
    `${name} is too old for this cluster, which uses features of Muster ${version} ` +
      `(${tables.join(", ")}): upgrade it to that version or a later one`,
    { details: { version, tables } },
  );
}

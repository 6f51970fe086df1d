import type { RestorePlan } from "../../hosting/backups/protocol/mod.ts";

/**
 * For each restored application with a WAL archive, tells how to recover its later writes.
 *
 * @param flag selects the restored cluster, like ` --context drill`. The default may be production.
 */
export function archiveNotes(
  { archived = [] }: Pick<RestorePlan, "archived">,
  flag = "",
): string[] {
  return archived.map((app) =>
    `${app} also has an archive of later writes. If it is a database, run ` +
    `muster resume ${app}${flag}, then muster postgres restore ${app} APP --at latest${flag}, ` +
    "and only then resume its applications"
  );
}

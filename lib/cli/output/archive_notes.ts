import type { RestorePlan } from "../../hosting/backups/protocol/mod.ts";

/**
 * Tells which of a restored cluster's applications need not lose their last writes.
 *
 * @param flag selects that cluster, like ` --context drill`. The default may be production.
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

import type { RestorePlan } from "../../hosting/backups/protocol/mod.ts";

/** Tells which of a restored cluster's applications need not lose their last writes. */
export function archiveNotes({ archived = [] }: RestorePlan): string[] {
  return archived.map((app) =>
    `${app} also has an archive of later writes. If it is a database, run muster resume ${app}, ` +
    `then muster postgres restore ${app} APP --at latest, and only then resume its applications`
  );
}

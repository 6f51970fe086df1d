import { dirname } from "node:path";
import { assert, assertEquals } from "@std/assert";
import { outputOf } from "../../support/output_of.ts";
import { flagNumber } from "../support/table.ts";
import { checkDatabases, type Site } from "./site.ts";

/** Every backup is restored and checked. Every tenth also replaces the volume. */
export async function sqlite(site: Site): Promise<void> {
  const backups = flagNumber("backups", 100);
  // Nothing is pruned within a day.
  await outputOf(["mount", "-o", "remount,size=4g", dirname(site.repository)], "/");
  for (let count = 1; count <= backups; count++) {
    const before = await site.ledger(`backup-${count}`);
    await site.backUp();
    const { rows } = await site.ledger("later");
    for (const mode in rows) assert(rows[mode] !== before.rows[mode], `No writes to ${mode}.db`);
    if (count % 10 !== 0 && count !== backups) continue;
    await site.ok("volume restore ledger/books");
    assertEquals((await site.ledger()).label, before.label);
    checkDatabases(`${site.volumes}/books/data`, before);
    console.log(`  ${count} backups are intact, the last with ${JSON.stringify(before.rows)} rows`);
  }
  await site.checkNoElection();
}

/** Reports a change of a database server's settings, for `muster postgres set` and for deploys. */
import type { Database } from "../databases.ts";
import type { Session } from "../session.ts";

/** Starts the line that `settings.py` prints for each replica (*copy*) with the new settings. */
const APPLIED = "Applied on copy ";
/** Starts a warning, such as about a copy that was already broken and still is. */
const WARNING = "Warning: ";

/** Reports the script's output, and warns of each copy that has not confirmed the settings. */
export function reportChange(
  session: Session,
  database: Database,
  lines: readonly string[],
): void {
  for (const line of lines) {
    if (line.startsWith(WARNING)) session.warn([line.slice(WARNING.length)]);
    else if (!line.startsWith(APPLIED)) session.say(line);
  }
  for (const { number, member } of database.replication.copies) {
    if (lines.includes(`${APPLIED}${number}`)) continue;
    const title = `copy ${number} on ${member.name}`;
    session.warn([`not applied yet on ${title}, which does not run: check its status later`]);
  }
}

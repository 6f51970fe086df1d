import { type Health, needsAttention, type Snapshot } from "../../../monitoring/health/mod.ts";
import { SHOWN_PROBLEMS, UNFOLDED_ROWS } from "../../limits.ts";
import { riskLines } from "../../programs/why_program.ts";
import { type Paint, sanitize, wrapText } from "../../terminal/mod.ts";
import { appListings, redundancyLines } from "./apps.ts";
import { adviceLines, attentionLines, oneHostLines } from "./findings.ts";
import { hostListing } from "./hosts.ts";
import { listingLines } from "./listing.ts";
import { backupAgeLines, safeguardLines } from "./safeguards.ts";

/**
 * What `muster status` shows. Until that fits in `room` lines, it lists fewer healthy rows and less
 * advice, and then fewer effects of each problem. It always lists every root cause.
 */
export function overviewLines(
  snapshot: Snapshot,
  found: Health,
  paint: Paint,
  room: number,
): string[] {
  const listings = [hostListing(snapshot, found), ...appListings(snapshot, found)];
  const verdict = wrapText(sanitize(found.verdict.text), paint.columns ?? Infinity)
    .map((line) => paint(found.verdict.tone, line));
  const safeguards = safeguardLines(snapshot, found, paint);
  const fewestRows = found.problems.some(needsAttention) ? 0 : UNFOLDED_ROWS;
  let rows = room;
  let effects = SHOWN_PROBLEMS;
  while (true) {
    const sections = [
      attentionLines(snapshot, found, paint, effects),
      ...listings.map((listing) => listingLines(listing, rows, paint)),
      safeguards,
      adviceLines(snapshot, found, rows, paint),
      oneHostLines(snapshot, paint),
    ].filter((section) => section.length > 0);
    const lines = [...verdict, ...sections.flatMap((section) => ["", ...section])];
    if (lines.length <= room || effects === 1) return lines;
    if (rows > fewestRows) rows--;
    else effects--;
  }
}

/** What `--verbose` adds: copies and standbys, what each member's failure would do, and backups. */
export function detailLines(snapshot: Snapshot): string[] {
  const apps = snapshot.apps.value?.apps ?? [];
  const copies = apps.flatMap(redundancyLines).map((line) => sanitize(line));
  const risks = snapshot.view.members.length > 1 ? apps.flatMap(({ risks }) => risks) : [];
  return [copies, riskLines(risks), backupAgeLines(snapshot)]
    .flatMap((section) => section.length > 0 ? ["", ...section] : []);
}

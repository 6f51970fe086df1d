import { findProblems, type Reports } from "../../monitoring/problems/mod.ts";
import { OVERVIEW_LINES, UNFOLDED_ROWS } from "../limits.ts";
import type { Paint } from "../terminal/mod.ts";
import { appListing, databaseListing } from "./apps.ts";
import { adviceLines, attentionLines, needsAttention } from "./findings.ts";
import { hostListing } from "./hosts.ts";
import { listingLines } from "./listing.ts";
import { safeguardLines } from "./safeguards.ts";
import { verdictLines } from "./verdict.ts";

/** The overview. Healthy rows and advice are folded until it fits a screen; problems never are. */
export function overviewLines(reports: Reports, paint: Paint): string[] {
  const found = findProblems(reports);
  const listings = [hostListing, appListing, databaseListing].map((list) => list(reports, found));
  const verdict = verdictLines(reports, found, listings.flatMap(({ rows }) => rows), paint);
  const attention = attentionLines(reports, found, paint);
  const safeguards = safeguardLines(reports, found, paint);
  const fewestRows = found.problems.some(needsAttention) ? 0 : UNFOLDED_ROWS;
  for (let rows = OVERVIEW_LINES;; rows--) {
    const sections = [
      attention,
      ...listings.map((listing) => listingLines(listing, rows, paint)),
      safeguards,
      adviceLines(reports, found, rows, paint),
    ].filter((section) => section.length > 0);
    const lines = [...verdict, ...sections.flatMap((section) => ["", ...section])];
    if (lines.length <= OVERVIEW_LINES || rows === fewestRows) return lines;
  }
}

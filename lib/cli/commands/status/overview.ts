import { findProblems, type Reports } from "../../../monitoring/problems/mod.ts";
import { OVERVIEW_LINES, SHOWN_PROBLEMS, UNFOLDED_ROWS } from "../../limits.ts";
import type { Paint } from "../../terminal/mod.ts";
import { appListing, databaseListing } from "./apps.ts";
import { adviceLines, attentionLines, needsAttention, oneHostLines } from "./findings.ts";
import { hostListing } from "./hosts.ts";
import { listingLines } from "./listing.ts";
import { safeguardLines } from "./safeguards.ts";
import { verdictLines } from "./verdict.ts";

/**
 * What `muster status` shows on a terminal. Until that fits a screen, it lists fewer healthy rows
 * and less advice, and then fewer effects of each problem. It always lists every root cause.
 */
export function overviewLines(reports: Reports, paint: Paint): string[] {
  const found = findProblems(reports);
  const listings = [hostListing, appListing, databaseListing].map((list) => list(reports, found));
  const verdict = verdictLines(reports, found, listings.flatMap(({ rows }) => rows), paint);
  const safeguards = safeguardLines(reports, found, paint);
  const fewestRows = found.problems.some(needsAttention) ? 0 : UNFOLDED_ROWS;
  let rows = OVERVIEW_LINES;
  let effects = SHOWN_PROBLEMS;
  while (true) {
    const sections = [
      attentionLines(reports, found, effects, paint),
      ...listings.map((listing) => listingLines(listing, rows, paint)),
      safeguards,
      adviceLines(reports, found, rows, paint),
      oneHostLines(reports, paint),
    ].filter((section) => section.length > 0);
    const lines = [...verdict, ...sections.flatMap((section) => ["", ...section])];
    if (lines.length <= OVERVIEW_LINES || effects === 1) return lines;
    if (rows > fewestRows) rows--;
    else effects--;
  }
}

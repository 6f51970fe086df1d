import {
  namesText,
  notesOf,
  type ProblemList,
  type Reports,
} from "../../../monitoring/problems/mod.ts";
import { type Paint, sanitize, wrapText } from "../../terminal/mod.ts";
import { essentialHosts } from "./apps.ts";
import { needsAttention } from "./findings.ts";
import { isAbnormal, type Row, type State } from "./listing.ts";

/** Advice that may tell of a missing secret, an incomplete restore or lost writes. */
const IMPORTANT_ADVICE = ["APP_NOTE", "BACKUP_NOTE", "OLD_FILES_KEPT", "ROUND_KEPT"];

/** One sentence with the most important finding. `rows` are those of all tables. */
export function verdictLines(
  reports: Reports,
  found: ProblemList,
  rows: readonly Row[],
  paint: Paint,
): string[] {
  const doubt = warningText(reports) ?? uncheckedText(reports, found) ??
    caveatText(reports, found, rows);
  const { text, tone } = problemVerdict(found) ??
    { text: doubt ?? "Everything is all right", tone: doubt ? "doubtful" : "good" };
  return wrapText(sanitize(text), paint.columns ?? Infinity).map((line) => paint(tone, line));
}

function problemVerdict({ problems }: ProblemList): State | undefined {
  const roots = problems.filter(needsAttention);
  if (roots.length === 0) return undefined;
  const count = roots.length === 1 ? "There is 1 problem" : `There are ${roots.length} problems`;
  if (roots.every(({ planned }) => planned)) {
    return { text: `${count}, which planned work explains`, tone: "doubtful" };
  }
  return roots.some(({ severity }) => severity === "critical")
    ? { text: `Critical: ${count.toLowerCase()}`, tone: "bad" }
    : { text: count, tone: "doubtful" };
}

function warningText(reports: Reports): string | undefined {
  const { length } = notesOf(reports);
  if (length === 0) return undefined;
  return length === 1 ? "There is 1 warning" : `There are ${length} warnings`;
}

/** Says which checks could not be made, where the list of problems does not already say so. */
function uncheckedText(
  { status, channels }: Reports,
  { missing }: ProblemList,
): string | undefined {
  if (missing.includes("master")) {
    return "No problems so far, but the master or this member is new: ask again shortly";
  }
  if (status["security"] && channels.value === undefined) {
    return "No problems found, but alerts could not be checked";
  }
  if (missing.includes("archives")) return "No problems so far, but an archive is not checked yet";
  return undefined;
}

/** What is no fault, but would surprise somebody who was told that everything is all right. */
function caveatText(
  reports: Reports,
  { problems }: ProblemList,
  rows: readonly Row[],
): string | undefined {
  const unusual = rows.filter(isAbnormal).map(({ name, state }) => `${name} is ${state.text}`);
  const fragile = (reports.apps.value?.apps ?? [])
    .filter((app) => essentialHosts(app, reports).length > 0)
    .map(({ name }) => name);
  const hasAdvice = problems.some(({ code }) => IMPORTANT_ADVICE.includes(code));
  const caveats = [
    ...unusual.length > 0 ? [namesText(unusual)] : [],
    ...fragile.length > 0 ? [`losing one host can stop ${namesText(fragile)}`] : [],
    ...hasAdvice ? ["there is advice to read"] : [],
  ];
  return caveats.length > 0 ? `No problems, but ${caveats.join(", and ")}` : undefined;
}

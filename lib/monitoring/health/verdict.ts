/** Sums up a cluster's health in one sentence. */
import { type Findings, type Health, needsAttention, type State } from "./problem.ts";
import { notesOf, type Snapshot } from "./snapshot.ts";
import { isAbnormal } from "./states.ts";
import { namesText } from "./symptom.ts";

type Assessed = Findings & Pick<Health, "hosts" | "apps">;

/** Advice that may tell of a missing secret, an incomplete restore or lost writes. */
const IMPORTANT_ADVICE = ["APP_NOTE", "BACKUP_NOTE", "OLD_FILES_KEPT", "ROUND_KEPT"];

/** The most important finding. */
export function verdictOf(snapshot: Snapshot, found: Assessed): State {
  const doubt = warningText(snapshot) ?? uncheckedText(snapshot, found) ?? caveatText(found);
  return problemVerdict(found) ??
    { text: doubt ?? "Everything is all right", tone: doubt ? "doubtful" : "good" };
}

function problemVerdict({ problems }: Findings): State | undefined {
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

function warningText(snapshot: Snapshot): string | undefined {
  const { length } = notesOf(snapshot);
  if (length === 0) return undefined;
  return length === 1 ? "There is 1 warning" : `There are ${length} warnings`;
}

/** Says which checks could not be made, where the list of problems does not already say so. */
function uncheckedText(
  { status, channels }: Snapshot,
  { missing }: Findings,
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
function caveatText({ problems, hosts, apps }: Assessed): string | undefined {
  const unusual = [...hosts, ...apps].filter(isAbnormal)
    .map(({ name, state }) => `${name} is ${state.text}`);
  const fragile = apps.filter(({ essentialHosts }) => essentialHosts.length > 0)
    .map(({ name }) => name);
  const hasAdvice = problems.some(({ code }) => IMPORTANT_ADVICE.includes(code));
  const caveats = [
    ...unusual.length > 0 ? [namesText(unusual)] : [],
    ...fragile.length > 0 ? [`losing one host can stop ${namesText(fragile)}`] : [],
    ...hasAdvice ? ["there is advice to read"] : [],
  ];
  return caveats.length > 0 ? `No problems, but ${caveats.join(", and ")}` : undefined;
}

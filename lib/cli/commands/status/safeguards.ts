import {
  hasLiveApps,
  type Health,
  namesText,
  type Snapshot,
  type State,
  stateWith,
} from "../../../monitoring/health/mod.ts";
import { formatAge, formatTable, type Paint, sanitize } from "../../terminal/mod.ts";

type Summary = State & { readonly detail: string };

/** A line each for backups and alerts, unless they are off and nothing is deployed. */
export function safeguardLines(snapshot: Snapshot, found: Health, paint: Paint): string[] {
  const summaries = {
    Backups: backupSummary(snapshot, found),
    Alerts: alertSummary(snapshot, found),
  };
  const rows = Object.entries(summaries)
    .filter(([, { text }]) => text !== "off" || hasLiveApps(snapshot))
    .map(([title, { text, tone, detail }]) => [
      paint("heading", title),
      paint(tone, text),
      sanitize(detail),
    ]);
  if (rows.length === 0) return [];
  return formatTable(rows, [], { columns: paint.columns, leaveOut: [], wrap: 2 }).split("\n");
}

/** The age of the last complete run and of each volume's backup, by the master's clock. */
export function backupAgeLines({ backups: { value: status } }: Snapshot): string[] {
  if (status === undefined || (status.settings === null && status.completeAt === null)) return [];
  const { now, completeAt, volumes } = status;
  const age = (at: number | null) =>
    at === null ? "none" : `${formatAge(Math.max(0, now - at))} ago`;
  const running = (since: number | undefined) =>
    since === undefined ? "" : `; the next has been running for ${formatAge(now - since)}`;
  return [
    `Last complete backup: ${age(completeAt)}`,
    ...volumes.map(({ app, name, backedUpAt, leftOut, runningSince }) =>
      sanitize(`  ${app}/${name}: ${leftOut ? `left out (${leftOut})` : age(backedUpAt)}`) +
      running(runningSince)
    ),
  ];
}

function backupSummary(snapshot: Snapshot, { problems }: Health): Summary {
  const status = snapshot.backups.value;
  if (status === undefined) return withoutReport(snapshot, snapshot.backups.error);
  const { settings, completeAt, now, volumes, progress } = status;
  if (settings === null) return off("muster backups setup --help");
  const facts = [
    completeAt === null
      ? "none is complete yet"
      : `last complete ${formatAge(now - completeAt)} ago`,
  ];
  const lacking = volumes.filter(({ backedUpAt, leftOut }) => backedUpAt === null && !leftOut)
    .map(({ app, name }) => `${app}/${name}`);
  if (completeAt !== null && lacking.length > 0) facts.push(`none yet of ${namesText(lacking)}`);
  if (progress) facts.push("busy now");
  const isCovered = completeAt !== null && lacking.length === 0;
  const fault = stateWith(problems.filter(({ subject }) => subject.kind === "backups"));
  return { text: "on", tone: isCovered ? "good" : "doubtful", ...fault, detail: facts.join("; ") };
}

function alertSummary(snapshot: Snapshot, { problems }: Health): Summary {
  const report = snapshot.channels.value;
  if (report === undefined) return withoutReport(snapshot, snapshot.channels.error);
  const names = report.channels.filter(({ isHeartbeat }) => !isHeartbeat).map(({ name }) => name);
  if (names.length === 0) return off("muster alerts add --help");
  const fault = stateWith(problems.filter(({ subject }) => subject.kind === "channel"));
  const silences = report.silences.filter(({ until }) => until > snapshot.time);
  const ofEverything = silences.find(({ subject }) => subject === null);
  if (ofEverything !== undefined) {
    const left = formatAge(ofEverything.until - snapshot.time);
    const detail = `for another ${left}; to end it: muster alerts silence 0`;
    return { text: "silenced", tone: "doubtful", detail };
  }
  const facts = [`to ${namesText(names)}`];
  const subjects = silences.flatMap(({ subject }) => subject ?? []);
  if (subjects.length > 0) facts.push(`silenced for ${namesText(subjects)}`);
  return { text: "on", tone: "good", ...fault, detail: facts.join("; ") };
}

function withoutReport({ status }: Snapshot, error: string | undefined): Summary {
  if (!status["security"]) return off("they need a secured cluster");
  return { text: "unknown", tone: "doubtful", detail: error ?? "this member does not report them" };
}

function off(detail: string): Summary {
  return { text: "off", tone: "doubtful", detail };
}

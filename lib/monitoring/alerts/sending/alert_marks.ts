import type { Mark } from "../../history/mod.ts";
import type { AlertBatch } from "../ledger/mod.ts";

/** The kinds of alert subject that are named `APP/NAME` if they belong to an application. */
const WITHIN_APPS: readonly string[] = ["program", "volume"];

/** Annotations for the console's charts, for the alerts sent at `time`. Reminders get none. */
export function* alertMarks({ items }: AlertBatch, time: number): Iterable<Mark> {
  for (const { state, severity, message, subject: { kind, name } } of items) {
    if (state === "reminder") continue;
    const isOfApp = kind === "app" || (WITHIN_APPS.includes(kind) && name.includes("/"));
    const about = { time, kind: "alert", ...isOfApp && { app: name.replace(/\/.*/, "") } } as const;
    const tone = severity === "critical" ? "bad" : "doubtful";
    yield state === "resolved"
      ? { ...about, tone: "good", label: "resolved", text: `Resolved: ${message}` }
      : { ...about, tone, label: "alert", text: message };
  }
}

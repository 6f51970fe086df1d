import { isInteger, isJsonObject } from "../../base/core/mod.ts";

/** What a mark is about. An `outage` is that of a program, or a time without a master. */
export type MarkKind = "deploy" | "failover" | "member" | "outage" | "alert";

/** The kinds, in the order of their sections in the file. */
export const MARK_KINDS: readonly MarkKind[] = ["deploy", "failover", "member", "outage", "alert"];

const TONES: readonly unknown[] = ["good", "neutral", "doubtful", "bad"];

/** An event that is marked on the charts. Any viewer can read it, so it has no program output. */
export interface Mark {
  /** When it happened, in Unix milliseconds. */
  readonly time: number;
  /** What it is about. */
  readonly kind: MarkKind;
  /** `bad` is an incident, and `good` is a recovery. */
  readonly tone: "good" | "neutral" | "doubtful" | "bad";
  /** A word or two, for a chart. */
  readonly label: string;
  /** A sentence. Members word an event alike, so that a reader can drop the duplicates. */
  readonly text: string;
  /** Set if it concerns only this application. */
  readonly app?: string;
  /** What went down or recovered. It links the start of an incident to its end. */
  readonly subject?: string;
}

/** Whether a value from the disk or from another member is a mark. */
export function isMark(value: unknown): value is Mark {
  if (!isJsonObject(value)) return false;
  const { time, kind, tone, label, text, app = "", subject = "" } = value;
  return isInteger(time) && MARK_KINDS.includes(kind as MarkKind) && TONES.includes(tone) &&
    [label, text, app, subject].every((each) => typeof each === "string");
}

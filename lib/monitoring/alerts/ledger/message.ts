/** The contents of an alert message, before it is formatted for a channel such as Slack or mail. */
import { firstWords } from "../../../base/core/mod.ts";
import type { Finding, Severity, Subject } from "../../health/mod.ts";
import { ALERT_LINE_CHARACTERS, ITEM_EFFECTS } from "./limits.ts";

/** What a message says about one problem or event. */
export interface Item {
  /** Why the item is sent. An `event` happens once, and is never resolved. */
  readonly state: "firing" | "reminder" | "resolved" | "event";
  /** The problem's id. */
  readonly id: string;
  /** Its kind. */
  readonly code: string;
  /** What it is about. */
  readonly subject: Subject;
  /** The highest severity among the problem and the problems that it causes. */
  readonly severity: Severity;
  /** When it began. */
  readonly since: number;
  /** When it ended, if it has. */
  readonly endedAt?: number;
  /** Set if it has ended only because its member was removed, or expired from the member list. */
  readonly outcome?: "removed" | "forgotten";
  /** A one-line description. */
  readonly message: string;
  /** The command that the operator should run next. */
  readonly next: string | null;
  /** A line for each problem that it has caused. A resolution lists those that remain. */
  readonly effects: readonly string[];
}

/** The alerts that are due at the same time, and so share a message. */
export interface AlertBatch {
  /** The alerts, most urgent first. */
  readonly items: readonly Item[];
  /** The number of further alerts that did not fit. */
  readonly omitted: number;
}

/** A complete alert message. Webhooks receive these fields as JSON. */
export interface Message extends AlertBatch {
  /** An id that stays the same across retries, so that a receiver can drop duplicates. */
  readonly id: string;
  /** The cluster's id. */
  readonly cluster: string;
  /** The sender's `cluster` tag, or else the last characters of the cluster's id. */
  readonly clusterName: string;
  /** The member that wrote it. */
  readonly from: string;
  /** When it was written. */
  readonly at: number;
  /** Whether this is a test message, which has no items. */
  readonly isTest: boolean;
  /** How many messages for this channel were dropped since its last successful delivery. */
  readonly dropped: number;
}

/**
 * Builds the item for a problem or event. Fields are copied one by one to leave out `detail`, which
 * may quote a program's output and so must not leave the cluster.
 */
export function itemOf(
  state: Item["state"],
  finding: Finding,
  since: number,
  effects: readonly Finding[] = [],
): Item {
  return {
    state,
    id: finding.id,
    code: finding.code,
    subject: finding.subject,
    severity: effects.some(isCritical) ? "critical" : finding.severity,
    since,
    message: shortened(finding.message),
    next: shortened(finding.next),
    effects: effectLines(effects),
  };
}

/** The messages of the first few effects, and a line that counts the rest. */
export function effectLines(effects: readonly Finding[]): string[] {
  const lines = effects.slice(0, ITEM_EFFECTS).map(({ message }) => shortened(message));
  if (effects.length > ITEM_EFFECTS) lines.push(`and ${effects.length - ITEM_EFFECTS} more`);
  return lines;
}

/** Whether a problem or event is critical, which means that something is down. */
export function isCritical({ severity }: Pick<Finding, "severity">): boolean {
  return severity === "critical";
}

/** Cuts a line to a length. */
export function shortened(line: string, characters: number = ALERT_LINE_CHARACTERS): string {
  return firstWords(line, characters);
}

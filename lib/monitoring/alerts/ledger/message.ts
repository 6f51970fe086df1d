import type { Finding, Severity, Subject } from "../../problems/mod.ts";
import { ITEM_EFFECTS, LINE_CHARACTERS } from "./limits.ts";

/** What a message says about one problem or event. */
export interface Item {
  /** An `event` happens once, and has no end. */
  readonly state: "firing" | "reminder" | "resolved" | "event";
  /** The problem's id. */
  readonly id: string;
  /** Its kind. */
  readonly code: string;
  /** What it is about. */
  readonly subject: Subject;
  /** The worst of it and its effects. */
  readonly severity: Severity;
  /** When it began. */
  readonly since: number;
  /** When it ended, if it has. */
  readonly endedAt?: number;
  /** Set if it has ended only because its member is no longer in the cluster. */
  readonly outcome?: "removed" | "forgotten";
  /** One line. */
  readonly message: string;
  /** The command to run next. */
  readonly next: string | null;
  /** A line for each problem that it causes or, once it has ended, has left behind. */
  readonly effects: readonly string[];
}

/** All that is due at one time. */
export interface News {
  /** The most urgent first. */
  readonly items: readonly Item[];
  /** How many more there are. */
  readonly omitted: number;
}

/** What a channel gets. Webhooks get these fields. */
export interface Message extends News {
  /** The same in each attempt. */
  readonly id: string;
  /** The cluster's id. */
  readonly cluster: string;
  /** The tag `cluster` of the sender, or else the end of the id. */
  readonly clusterName: string;
  /** The member that wrote it. */
  readonly from: string;
  /** When it was written. */
  readonly at: number;
  /** Whether an operator asked for it. It has no items then. */
  readonly isTest: boolean;
  /** How many messages this channel has missed since its last. */
  readonly dropped: number;
}

/** It names each field, so that a problem's `detail` stays in the cluster. */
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

/** The first few messages, and the number of the others. */
export function effectLines(effects: readonly Finding[]): string[] {
  const lines = effects.slice(0, ITEM_EFFECTS).map(({ message }) => shortened(message));
  if (effects.length > ITEM_EFFECTS) lines.push(`and ${effects.length - ITEM_EFFECTS} more`);
  return lines;
}

/** Whether something is down. */
export function isCritical({ severity }: Pick<Finding, "severity">): boolean {
  return severity === "critical";
}

/** Cuts a line to a length. */
export function shortened(line: string, characters: number = LINE_CHARACTERS): string {
  return line.length <= characters ? line : `${line.slice(0, characters - 1).toWellFormed()}…`;
}

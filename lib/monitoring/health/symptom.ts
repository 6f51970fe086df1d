/**
 * A symptom is the raw result of one of the health checks in `*_rules.ts`. `assess` turns it
 * into a problem by adding its root cause and any planned work that explains it.
 */
import { firstNames, shellWord } from "../../base/core/mod.ts";
import { PROBLEM_CODES, type ProblemCode } from "./codes.ts";
import { NAMES_IN_MESSAGE } from "./limits.ts";
import type { Problem, ProblemEvent, Severity, Subject } from "./problem.ts";

/** A problem as one rule sees it. */
export interface Symptom extends Pick<Problem, "subject" | "message" | "next" | "sources"> {
  /** The kind of problem. */
  readonly code: ProblemCode;
  /** Replaces the subject's name in the id, if one subject can have several problems of a code. */
  readonly key?: string;
  /** Replaces the severity of its code. */
  readonly severity?: Severity | undefined;
  /** When it began, if the rule knows that. */
  readonly since?: number | undefined;
  /** What a member or program has reported about it. */
  readonly detail?: string | undefined;
  /** The names of the affected members. */
  readonly members?: readonly string[];
  /** Whether a program's worst failure is its check. It then runs, and may still serve. */
  readonly onlyFailsCheck?: boolean;
  /** The program that no member serves because of it. */
  readonly stops?: string | undefined;
  /** Set if that program has not failed, and may only need more time. */
  readonly mayBeStarting?: boolean | undefined;
  /** Set if that program may run on a silent member. That neither begins nor ends an outage. */
  readonly mayRun?: boolean;
  /** The ids of the problems that would explain it, the likeliest first. They need not exist. */
  readonly possibleCauses?: readonly string[];
}

/** A symptom whose caller knows its sources. */
export type Fault = Omit<Symptom, "sources">;

/** The cluster as a whole. */
export const CLUSTER: Subject = { kind: "cluster", name: "cluster" };

/** Builds a problem's id from its code and its subject's name, like `MEMBER_DOWN:ada`. */
export function problemId(code: ProblemCode, name: string): string {
  return `${code}:${name}`;
}

/** Builds an event. `key` tells it from the subject's other events of that code. */
export function eventOf(
  code: ProblemCode,
  key: string | number,
  fields: Omit<ProblemEvent, "id" | "code" | "severity">,
): ProblemEvent {
  const id = `${problemId(code, fields.subject.name)}:${key}`;
  return { id, code, severity: PROBLEM_CODES[code].severity, ...fields };
}

/** The ids of the `MEMBER_DOWN` problems for these members. */
export function downIds(members: readonly string[]): string[] {
  return members.map((name) => problemId("MEMBER_DOWN", name));
}

/** The first few names, and the number of the others. */
export function namesText(names: readonly string[]): string {
  return firstNames(names, NAMES_IN_MESSAGE);
}

/** A `muster` command that is safe to paste into a shell, whatever the names in it. */
export function command(...words: string[]): string {
  return ["muster", ...words.map(shellWord)].join(" ");
}

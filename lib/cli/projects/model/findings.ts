/** Collects the findings about a project, and renders them. */
import { sanitize } from "../../../base/core/mod.ts";

/** A setting that is not converted as it is. It never quotes a variable's value or an argument. */
export interface Finding {
  /** The service, or an empty string for the whole project. */
  readonly service: string;
  /** The key, like `privileged` or `deploy.resources`. */
  readonly setting: string;
  /**
   * `ignored` has no effect here. A `fact` says what Muster does, and leaves nothing to decide. A
   * `note` asks for a decision that Muster cannot make, and `refused` prevents the deploy.
   */
  readonly kind: "ignored" | "fact" | "note" | "refused";
  /** The reason, and what to do about it. */
  readonly text: string;
}

/** Records a finding about one service, or about the project. */
export type Report = (kind: Finding["kind"], setting: string, text: string) => void;

/** Returns a function that adds a service's findings to `findings`. */
export function reporter(findings: Finding[], service: string): Report {
  return (kind, setting, text) => findings.push({ service, setting, kind, text });
}

/** The findings without those that repeat an earlier one's service, setting and text. */
export function withoutRepeats(findings: readonly Finding[]): Finding[] {
  const groups = Map.groupBy(
    findings,
    ({ service, setting, text }) => `${service} ${setting} ${text}`,
  );
  return [...groups.values()].flatMap((group) => group.slice(0, 1));
}

/** The line of YAML that gives a service these options, for advice. */
export function optionLine(service: string, options: string): string {
  return `x-muster: {${service}: {${options}}}`;
}

/**
 * Renders findings for a terminal: one line for all ignored settings, then the facts, the notes
 * and the refusals. Services with the same finding share a line.
 */
export function reportLines(findings: readonly Finding[]): string[] {
  const byKind = Object.groupBy(findings, ({ kind }) => kind);
  const { ignored = [], fact = [], note = [], refused = [] } = byKind;
  const settings = [...new Set(ignored.map(({ setting }) => setting))].sort();
  return [
    ...settings.length > 0 ? [`Ignored: ${settings.join(", ")}`] : [],
    ...linesOf("", fact),
    ...linesOf("Note: ", note),
    ...linesOf("Refused: ", refused),
  ].map(sanitize);
}

function linesOf(label: string, findings: readonly Finding[]): string[] {
  const groups = Map.groupBy(findings, ({ setting, text }) => `${setting} ${text}`);
  return [...groups.values()].map((group) => {
    const { setting, text } = group[0] as Finding;
    const services = group.map(({ service }) => service).filter(Boolean).join(", ");
    return `${label}${services ? `${services} (${setting})` : setting}: ${text}`;
  });
}

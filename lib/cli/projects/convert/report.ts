/** Collects the findings of a conversion, and renders them. */
import { sanitize } from "../../../base/core/mod.ts";
import type { Finding } from "./conversion.ts";

/** Records a finding about one service, or about the project. */
export type Report = (kind: Finding["kind"], setting: string, text: string) => void;

/** Returns a function that adds a service's findings to `findings`, each only once. */
export function reporter(findings: Finding[], service: string): Report {
  const seen = new Set<string>();
  return (kind, setting, text) => {
    const key = `${setting} ${text}`;
    if (!seen.has(key)) findings.push({ service, setting, kind, text });
    seen.add(key);
  };
}

/** The line of YAML that gives a service these options, for advice. */
export function optionLine(service: string, options: string): string {
  return `x-muster: {${service}: {${options}}}`;
}

/**
 * Renders findings for a terminal: one line for all ignored settings, then the notes, then the
 * refusals. Services with the same finding share a line.
 */
export function reportLines(findings: readonly Finding[]): string[] {
  const { ignored = [], note = [], refused = [] } = Object.groupBy(findings, ({ kind }) => kind);
  const settings = [...new Set(ignored.map(({ setting }) => setting))].sort();
  return [
    ...settings.length > 0 ? [`Ignored: ${settings.join(", ")}`] : [],
    ...linesOf("Note", note),
    ...linesOf("Refused", refused),
  ].map(sanitize);
}

function linesOf(label: string, findings: readonly Finding[]): string[] {
  const groups = Map.groupBy(findings, ({ setting, text }) => `${setting} ${text}`);
  return [...groups.values()].map((group) => {
    const { setting, text } = group[0] as Finding;
    const services = group.map(({ service }) => service).filter(Boolean).join(", ");
    return `${label}: ${services ? `${services} (${setting})` : setting}: ${text}`;
  });
}

/**
 * Detects likely copy-and-paste mistakes in the values of secrets. Any string can be a valid
 * secret, so these are warnings and never errors.
 */
import { adviceFor, type Mistake } from "../../base/core/mod.ts";

const MISTAKES: readonly Mistake[] = [
  { pattern: /^("[^"]*"|'[^']*'|“[^”]*”)\s*$/, advice: "has quotes around it" },
  { pattern: /^[^\n]*\r$/, advice: "ends with the carriage return of a Windows line ending" },
  { pattern: /^(\s[^\n]*|[^\n]*\s)$/, advice: "starts or ends with white space" },
  {
    pattern: /^(\$[A-Z_][A-Z\d_]+|\$\{.+\}|\$\(.+\)|%[A-Z_]{3,}%)$/,
    advice: "looks like a variable or command, which is not expanded",
  },
  {
    pattern: /^[\w+]+:\/\S*[:/@]\$\{?[A-Z_]{2,}\}?([:/@]|$)/,
    advice: "looks like a URL with a variable, which is not expanded",
  },
  {
    pattern: /^[A-Z]:(\\.*)?[\n\r\t]/,
    advice: "looks like a Windows path whose backslash became an escape: use single quotes",
  },
];

/** Returns a warning for each suspicious value. No warning reveals any part of a value. */
export function secretWarnings(values: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(values).flatMap(([name, value = ""]) => {
    const isAssignment = value.replace(/^export /, "").startsWith(`${name}=`);
    const advice = isAssignment ? "starts with its own name" : adviceFor(value, MISTAKES);
    if (advice === undefined) return [];
    return `Warning: the value of ${name} ${advice}. It is used exactly as given`;
  });
}

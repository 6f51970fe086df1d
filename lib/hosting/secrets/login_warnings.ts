/**
 * Warns about likely mistakes in the secret that holds a web program's `basicAuth` logins. Each
 * line is taken literally as `user:password`, so quotes or another tool's syntax become part of the
 * login.
 */
import { adviceFor, type Mistake } from "../../base/core/mod.ts";

const MISTAKES: readonly Mistake[] = [
  { pattern: /^[{[]/, advice: "looks like JSON" },
  { pattern: /^["']|^[^:]+:(["']).*\1$/, advice: "has quotes" },
  { pattern: /^https?:\/\//, advice: "looks like a URL" },
  { pattern: /^(-|curl |[^:]*=)/, advice: "has a dash, a command or NAME= before the user" },
  { pattern: /^[^:]+:\$(\{\w+\}|[A-Z_]+)$/, advice: "has a variable, which is not expanded" },
  {
    // Passwords as they are encoded in Docker Compose labels, and for nginx and Caddy.
    pattern: /^[^:]+:(\$\$(apr1|2[abxy])\$|\$argon2|\{(SSHA|PLAIN)\}|JDJ[hi5]JD)/,
    advice: "has an encoded password, not the password itself",
  },
  { pattern: /^[^:]+:[^:]+[,; ][\w.@-]+:./, advice: "seems to have several logins on one line" },
  { pattern: /\s#/, advice: "has a comment after a password" },
];

/**
 * Returns at most one warning, which never quotes the secret. These are not errors, because an
 * unusual but intended login could match any of the patterns.
 */
export function loginWarnings(name: string, value: string): string[] {
  const advice = value.split(/[\r\n]/).map((line) => line.trim())
    .filter((line) => !line.startsWith("#"))
    .map((line) => adviceFor(line, MISTAKES))
    .find(Boolean);
  if (advice === undefined) return [];
  return [`The secret ${name} ${advice}: "basicAuth" takes each line literally, as user:password`];
}

import { readApplication } from "../../hosting/apps/config/mod.ts";
import { messageOf } from "../../base/core/mod.ts";
import { UsageError } from "../exit_code.ts";
import { sanitize } from "../terminal/mod.ts";

/** The error for `--domain` in a project that has no use for it. */
export function needsWebProgram(): UsageError {
  return new UsageError("--domain needs a Dockerfile, or a Procfile with a web process");
}

/** A converted `services.json` whose program `web` is served at the names of `--domain`, if any. */
export function withDomain(text: string, names: readonly string[]): string {
  if (names.length === 0) return text;
  const file = JSON.parse(text);
  if (file.programs.web?.http === undefined) throw needsWebProgram();
  file.programs.web.http = { domain: names.length === 1 ? names[0] : names };
  try {
    readApplication(file);
  } catch (cause) {
    const reason = messageOf(cause).replace("programs.web.http.", "--");
    throw new UsageError(sanitize(reason), { cause });
  }
  return `${JSON.stringify(file, null, 2)}\n`;
}

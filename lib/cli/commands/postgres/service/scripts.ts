/**
 * Refuses init scripts before a server exists. It is pure, and finds only the usual mistakes: the
 * server's `scripts.py` checks each script completely.
 */
import { INIT_SCRIPTS_BYTES } from "../../../limits.ts";
import type { PostgresService, ServiceRefusal } from "./model.ts";

/** The psql commands that `scripts.py` runs or ignores. */
const SUPPORTED = new RegExp(
  "^\\\\(c|connect|gexec|(un)?restrict|q?echo|timing|pset" +
    "|set\\s+(ON_ERROR_STOP|ECHO|QUIET|VERBOSITY))\\b",
);
/** A psql command, or text in which a backslash starts none. */
const TOKEN = new RegExp(
  [
    /(?<command>\\.*)/,
    /--.*|'[^']*'|"[^"]*"/,
    /(?<![\w$])(?<tag>\$(?:[^\s\d$;,()'"][^\s$;,()'"]*)?\$)[^]*?\k<tag>/,
    /\/\*(?:(?!\/\*)[^])*?\*\//,
    // The search ends at an escape string, a nested comment or the rows of a COPY.
    /(?<end>\be'|\/\*|\bstdin\b)/,
  ].map(({ source }) => source).join("|"),
  "gi",
);

/** Finds scripts that are too large, or that have a psql command which cannot run. */
export function* refusedScripts(scripts: PostgresService["scripts"]): Generator<ServiceRefusal> {
  let totalBytes = 0;
  for (const { name, bytes } of scripts) {
    totalBytes += bytes.length;
    if (totalBytes > INIT_SCRIPTS_BYTES) {
      const reason = `brings the init scripts above ${INIT_SCRIPTS_BYTES / 2 ** 20} MiB: ` +
        "load it with muster postgres import";
      return yield { kind: "script", name, reason };
    }
    const reason = name.endsWith(".gz") ? undefined : commandFault(new TextDecoder().decode(bytes));
    if (reason !== undefined) yield { kind: "script", name, reason };
  }
}

function commandFault(sql: string): string | undefined {
  for (const { groups: { command, end } = {}, index } of sql.matchAll(TOKEN)) {
    if (end !== undefined) break;
    if (command === undefined || SUPPORTED.test(command)) continue;
    const line = sql.slice(0, index).split("\n").length;
    return `uses psql's ${/^\\\S{0,20}/.exec(command)} at line ${line}, which is not supported`;
  }
  return undefined;
}

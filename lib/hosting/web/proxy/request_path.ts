/** Reading a request's path where it decides which program or file is reached. */

/** What some servers take for a separator or the end, and others do not. */
const SEPARATOR = /[\\#]|\/\/|%(?:2f|5c|00|(?![\da-f]{2}))/i;
/** Servlet containers ignore what follows a semicolon in a segment. */
const DOT_SEGMENT = /\/\.\.?(?:[/;]|$)/;

/** The answer to a path that {@linkcode decodePath} refuses. */
export const AMBIGUOUS_PATH = { status: 400, reason: "The path is ambiguous" } as const;

/**
 * A target's path without its query and escapes, with a character for each byte. It is `undefined`
 * if servers could disagree about its segments.
 */
export function decodePath(target: string): string | undefined {
  const raw = target.slice(0, queryStart(target));
  if (SEPARATOR.test(raw)) return undefined;
  const path = raw.includes("%")
    ? raw.replace(/%(..)/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)))
    : raw;
  return DOT_SEGMENT.test(path) ? undefined : path;
}

/** The index of a target's `?`, or else its length. */
export function queryStart(target: string): number {
  const at = target.indexOf("?");
  return at < 0 ? target.length : at;
}

/** Whether a decoded path begins with all the segments of a prefix. */
export function isUnder(path: string, prefix: string): boolean {
  return path.startsWith(prefix) && (path[prefix.length] ?? "/") === "/";
}

/** The target for a worker: the prefix is removed or spelled plainly, and the rest is unchanged. */
export function workerTarget(target: string, prefix: string, strips: boolean): string {
  let end = 0;
  for (let count = 0; count < prefix.length; count++) end += target[end] === "%" ? 3 : 1;
  const rest = target.slice(end);
  return !strips ? prefix + rest : rest[0] === "/" ? rest : `/${rest}`;
}

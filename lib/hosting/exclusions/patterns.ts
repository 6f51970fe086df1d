/** Patterns in the syntax of `.gitignore`. */

/** Lines of an ignore file, of which the last that matches decides. */
export interface Patterns {
  /** These lines, and then those. */
  with(lines: readonly string[]): Patterns;
  /** Whether they match a relative path, or a directory above it. */
  match(path: string, isDirectory: boolean): boolean;
}

/** Compiles lines. */
export type NewPatterns = (lines: readonly string[], ignoreCase?: boolean) => Patterns;

/** Which rules leave a path out, if any. */
export type IgnoreRules = (path: string, isDirectory: boolean) => "listed" | "default" | undefined;

/** Loads the library that matches patterns. */
export async function loadPatterns(): Promise<NewPatterns> {
  const { default: ignore } = await import("npm:ignore@7.0.16");
  return (lines, ignoreCase = false) => {
    const empty = () => ignore({ ignoreCase, allowRelativePaths: true });
    // macOS may store an accent as a character of its own.
    const patternsOf = (rules: ReturnType<typeof ignore>): Patterns => ({
      with: (more) => patternsOf(empty().add(rules).add(more.map((line) => line.normalize()))),
      match: (path, isDirectory) => rules.ignores(path.normalize() + (isDirectory ? "/" : "")),
    });
    return patternsOf(empty()).with(lines);
  };
}

/** Returns whether a relative path matches these lines of a `.gitignore`. */
export async function pathMatcher(lines: readonly string[]): Promise<Patterns["match"]> {
  return (await loadPatterns())(lines).match;
}

/** The rules of a `.musterignore` with this text, and the defaults. */
export async function ignoreRules(text: string, hasInstall: boolean): Promise<IgnoreRules> {
  return rulesOf(await loadPatterns(), linesOf(text), hasInstall);
}

/** A `!` rule overrides a default only if it names it: `!src/**` must not upload `src/.env`. */
export function rulesOf(
  newPatterns: NewPatterns,
  lines: readonly string[],
  hasInstall: boolean,
): IgnoreRules {
  const overrides = lines.filter((line) => /^!.*(\.git|\.env|node_modules)[^/]*\/?\s*$/.test(line));
  const always = ["*.env", "!*.env/", ".git", ".env*"];
  const implied = newPatterns([...always, ...hasInstall ? ["node_modules"] : [], ...overrides]);
  const listed = newPatterns(lines);
  return (path, isDirectory) => {
    if (lines.length > 0 && listed.match(path, isDirectory)) return "listed";
    // Matching is slow, and most paths have none of these names.
    return /\.git|\.env|node_modules/.test(path) && implied.match(path, isDirectory)
      ? "default"
      : undefined;
  };
}

/** The lines of an ignore file, without blank ones and comments. */
export function linesOf(text: string): string[] {
  return text.replace(/^\ufeff/, "").split(/\r\n?|\n/).filter((line) => !/^(#|\s*$)/.test(line));
}

/** The pattern that matches only this path, once a slash is put before it. */
export function escapePattern(path: string): string {
  return path.replace(/[\\*?[]| $/g, "\\$&");
}

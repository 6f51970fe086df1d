import type { Draft } from "./reader.ts";
import type { Report } from "./report.ts";

/** Moves the drafts' secrets into `.env` files, one for each distinct set, by their paths. */
export function secretFiles(
  drafts: readonly Draft[],
  report: Report,
): { programs: Draft[]; envFiles: Record<string, string> } {
  const paths = new Map<string, string>();
  const programs = drafts.map((draft) => {
    if (draft.secrets === undefined) return draft;
    const text = Object.entries(draft.secrets).map(([name, value]) => `${name}=${quoted(value)}\n`)
      .join("");
    const path = paths.get(text) ?? `database${paths.size > 0 ? `-${paths.size + 1}` : ""}.env`;
    paths.set(text, path);
    if ((draft.entry.envFile ?? draft.entry.cwd) === undefined) {
      return { ...draft, entry: { ...draft.entry, envFile: path } };
    }
    report.warn(draft, `has its own envFile or cwd: add the lines of ${path} to its envFile`);
    return draft;
  });
  return {
    programs,
    envFiles: Object.fromEntries(Array.from(paths, ([text, path]) => [path, text])),
  };
}

function quoted(value: string): string {
  return value.includes("'") ? `"${value.replace(/["\\$]/g, "\\$&")}"` : `'${value}'`;
}

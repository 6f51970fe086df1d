import { lstatSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import type { ProjectFiles } from "./project_files.ts";

/** Files that a new repository often has already. The project works with any version of them. */
const OPTIONAL_FILES: ReadonlySet<string> = new Set([".gitignore"]);

/**
 * Writes a new project's files, all or none. The directory `library` must not exist yet.
 *
 * @returns the optional files that existed, and were left alone.
 */
export function writeProject(
  directory: string,
  files: ProjectFiles,
  { library, mode }: { library?: string; mode?: number },
): string[] {
  const exists = (path: string) => lstatSync(join(directory, path), { throwIfNoEntry: false });
  const created: string[] = [];
  try {
    if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() === false) {
      throw new Error("it is not a directory");
    }
    const own = Object.keys(files).filter((path) => !path.startsWith(`${library}/`));
    const existing = [...own, ...library ? [library] : []].filter(exists);
    const conflicts = existing.filter((path) => !OPTIONAL_FILES.has(path));
    if (conflicts.length > 0) {
      throw new Error(`it already has ${conflicts.join(", ")}; name another directory`);
    }
    for (const [path, text] of Object.entries(files)) {
      if (existing.includes(path)) continue;
      const file = join(directory, path);
      const first = mkdirSync(dirname(file), { recursive: true });
      if (first !== undefined) created.push(first);
      writeFileSync(file, "", { flag: "wx", ...mode && { mode } });
      created.push(file);
      writeFileSync(file, text);
    }
    return existing;
  } catch (cause) {
    for (const path of created) rmSync(path, { recursive: true, force: true });
    const message = `Cannot create a project in ${resolve(directory)}: ${messageOf(cause)}`;
    throw new ClusterError("NOT_PERMITTED", message, { cause });
  }
}

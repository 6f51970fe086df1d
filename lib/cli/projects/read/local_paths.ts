/** Examines the files and directories that a project mounts. */
import { lstatSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import type { ComposeModel } from "../model/mod.ts";
import { readWholeSync } from "../../../base/whole_files/mod.ts";
import type { ProjectFiles } from "./files.ts";
import { COMMENTED_BYTES, EXAMINED_ENTRIES, TEXT_BYTES } from "./limits.ts";
import type { LocalPath } from "./project.ts";

/** The files that only keep an empty directory in version control, or that a desktop leaves. */
const PLACEHOLDERS: readonly string[] = [".gitkeep", ".keep", ".gitignore", ".DS_Store"];
/** Directories that hold no configuration, and would use up `EXAMINED_ENTRIES`. */
const SKIPPED: readonly string[] = [".git", "node_modules"];

/** What is at the sources of bind mounts, and at the files of configs and secrets. */
export function localPathsOf(model: ComposeModel, files: ProjectFiles): Record<string, LocalPath> {
  const { services, configFiles, secretFiles } = model;
  const mounted = services.flatMap(({ volumes }) => volumes)
    .filter(({ type, source }) => type === "bind" && source !== "").map(({ source }) => source);
  const top = realpathSync(files.directory);
  const entries = [...new Set([...mounted, ...configFiles, ...secretFiles])].map((path) => {
    const local = examine(resolve(files.directory, path), top, secretFiles.includes(path));
    return [path, isSibling(path, files) ? { ...local, isSibling: true } : local];
  });
  return Object.fromEntries(entries);
}

/**
 * Whether the Compose file names a path beside the project, like `../data`. Docker's parser makes
 * every path absolute, so only the file's text tells that from `/srv/data`.
 */
function isSibling(path: string, { directory, text }: ProjectFiles): boolean {
  const steps = relative(directory, resolve(directory, path)).replaceAll(sep, "/");
  return /^\.\.\/[^.]/.test(steps) && text.includes(steps);
}

/** Outside the project, only secrets are read, because a service may mount `/` or `/proc`. */
function examine(path: string, top: string, isSecret: boolean): LocalPath {
  const steps = relative(top, withoutLinks(path));
  const isInside = !isAbsolute(steps) && steps.split(sep)[0] !== "..";
  const place = isInside ? { relative: steps.replaceAll(sep, "/") || "." } : {};
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) {
      return { kind: "absent", ...place };
    }
    const stat = statSync(path);
    if (stat.isFile()) {
      const text = isSecret ? readShortText(path) : isInside ? readSettings(path) : null;
      return { kind: "file", ...place, ...text !== null && { text } };
    }
    if (!stat.isDirectory()) return { kind: "other", ...place };
    if (!isInside) return { kind: "directory" };
    const owner = stat.uid > 0 && { owner: `${stat.uid}:${stat.gid}` };
    return { ...examineDirectory(path), ...place, ...owner };
  } catch {
    // A container that ran as root has often left such a directory. A broken link ends here too.
    return { kind: "unreadable", ...place };
  }
}

/** Follows the links in the part of a path that exists. */
function withoutLinks(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(withoutLinks(dirname(path)), basename(path));
  }
}

/** Walks a directory breadth first, without following links. */
function examineDirectory(top: string): LocalPath {
  const files = new Map<string, string | null>();
  const queue = readdirSync(top).sort();
  for (const [count, path] of queue.entries()) {
    if (count === EXAMINED_ENTRIES) return { kind: "directory", files: Object.fromEntries(files) };
    const name = basename(path);
    const full = join(top, path);
    const stat = lstatSync(full);
    if (stat.isDirectory() && !SKIPPED.includes(name)) {
      const entries = readdirSync(full).sort().slice(0, EXAMINED_ENTRIES);
      queue.push(...entries.map((entry) => `${path}/${entry}`));
    } else if (!PLACEHOLDERS.includes(name)) {
      files.set(path, stat.isFile() ? readSettings(full) : null);
    }
  }
  if (files.size === 0) return { kind: "empty" };
  return { kind: "directory", files: Object.fromEntries(files) };
}

/** Like `readShortText`, but a long `.conf` file, such as Redis's example, loses its comments. */
function readSettings(path: string): string | null {
  const text = readShortText(path);
  if (text !== null || !path.endsWith(".conf")) return text;
  const settings = readShortText(path, COMMENTED_BYTES)?.replaceAll(/^#.*\n/gm, "");
  return settings !== undefined && settings.length <= TEXT_BYTES ? settings : null;
}

/** A file's exact contents, or `null` if it is long or not text. */
function readShortText(path: string, maxBytes = TEXT_BYTES): string | null {
  if (statSync(path).size > maxBytes) return null;
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(readWholeSync(path));
  return /[\0\ufffd]/.test(text) ? null : text;
}

/** Diagnoses scripts that were saved on Windows: with CRLF, a byte order mark, or as UTF-16. */
import { ENV_FILE_BYTES, type ProgramStart } from "../../core/mod.ts";
import { readWholeSync } from "../../whole_files/mod.ts";
import { pathFrom } from "./environment.ts";
import { filesOfCommand, filesOfScript, type InvokedFile, isShell } from "./invoked_files.ts";
import { readIsolatedFile } from "./read_isolated_file.ts";
import { isBrokenByCrlf } from "./script_header.ts";

/** The most file names from one process's command and scripts that are looked for on disk. */
const MAX_LOOKUPS = 256;
/** Files that are read for one process. With isolation, each takes a few milliseconds. */
const MAX_READS = 8;
/** Bytes at the start of a script that are examined. */
const EXAMINED_BYTES = 16_384;
/** Exit codes of a process that succeeded or was stopped. Shells add 128 to a signal. */
const ORDINARY_EXIT_CODES: readonly (number | null)[] = [0, null, 130, 137, 143];

type Invocation = Pick<ProgramStart, "command" | "cwd" | "env" | "isolation">;

/**
 * A hint to append to the output of a process that has ended, if it ran a script in a Windows
 * format that Unix misreads. Such a script is not refused, since it may still do its job.
 *
 * @param code its exit code. After a failure, the scripts that its scripts run are checked too.
 * @param isLogged whether its output goes to a log. If not, a caller may parse the output, so
 *   the line is added only after a failure.
 */
export function windowsScriptNote(
  start: Invocation,
  code: number | null,
  isLogged = false,
): string | undefined {
  const hasFailed = !ORDINARY_EXIT_CODES.includes(code);
  if (Deno.build.os === "windows" || !(hasFailed || isLogged)) return undefined;
  const files = filesOfCommand(start.command, start.cwd ?? start.isolation?.release ?? ".");
  const read = new Set<string>();
  for (const [index, file] of files.entries()) {
    if (index >= MAX_LOOKUPS || read.size >= MAX_READS) break;
    const path = pathsOf(file, start).find(isSmallFile);
    if (path === undefined || read.has(path)) continue;
    read.add(path);
    const text = beginningOf(path, start);
    const format = misreadFormat(text, file.by);
    if (format !== undefined) {
      return `muster: ${file.name} was saved with ${format}: convert the file with dos2unix`;
    }
    if (hasFailed && isShellScript(text, file.by)) files.push(...filesOfScript(text, file.cwd));
  }
  return undefined;
}

/**
 * Names the Windows format that breaks a script, if any. Interpreters other than shells accept CRLF
 * and a byte order mark, except in the `#!` line.
 */
function misreadFormat(text: string, by: InvokedFile["by"]): string | undefined {
  // Read as UTF-8, UTF-16 has an undecodable byte order mark, and a NUL beside each character.
  if (/^(\ufffd{2})?\0?([^\0]\0){2}/.test(text)) return "the Windows encoding UTF-16";
  if (by === "interpreter") return undefined;
  if (text.startsWith("\ufeff")) return "a byte order mark (BOM), as Windows editors add";
  const hasCrlf = isShellScript(text, by) ? text.includes("\r\n") : isBrokenByCrlf(shebangIn(text));
  return hasCrlf ? "CRLF (Windows line endings)" : undefined;
}

function isShellScript(text: string, by: InvokedFile["by"]): boolean {
  if (by === "interpreter" || text.includes("\0")) return false;
  return by === "shell" || !text.startsWith("#!") || shebangIn(text).split(/\s/).some(isShell);
}

function shebangIn(text: string): string {
  return /^#![ \t]*([^\n]*)/.exec(text)?.[1] ?? "";
}

/** The paths that a name may refer to. Of `PATH`, only directories within `cwd` are searched. */
function pathsOf({ name, cwd, by }: InvokedFile, { env }: Invocation): string[] {
  if (by !== "system" || name.includes("/")) return [pathFrom(cwd, name)];
  const directories = (env?.["PATH"]?.split(":") ?? []).map((each) => pathFrom(cwd, each));
  return directories.filter((each) => `${each}/`.startsWith(`${cwd}/`))
    .map((each) => pathFrom(each, name));
}

function isSmallFile(path: string): boolean {
  try {
    if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") return false;
    const { isFile, size } = Deno.statSync(path);
    return isFile && size > 0 && size <= ENV_FILE_BYTES;
  } catch {
    return false;
  }
}

/**
 * The start of a file; empty if it cannot be read. For a sandboxed program, files outside its own
 * directories count as unreadable, so that the note reveals nothing about them.
 */
function beginningOf(path: string, { isolation }: Invocation): string {
  try {
    const isOwn = (top: string) => path.startsWith(`${top}/`);
    if (isolation && ![isolation.release, ...isolation.volumes].some(isOwn)) return "";
    const bytes = isolation ? readIsolatedFile(path, isolation) : readWholeSync(path);
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes.subarray(0, EXAMINED_BYTES));
  } catch {
    return "";
  }
}

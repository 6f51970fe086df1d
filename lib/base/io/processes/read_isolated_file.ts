import { ENV_FILE_BYTES, type Isolation, pathSegments } from "../../core/mod.ts";
import { FileTooLarge } from "../../whole_files/mod.ts";

/** Links in one path, as Linux allows. */
const LINKS = 40;
/** Bytes of one read. */
const BLOCK_BYTES = 65_536;
/**
 * Reads the file `$2` if the working directory really is `$1`. A working directory stays the same
 * whatever happens to its path, so it stands in for `openat`, which the runtime lacks. A sandbox
 * would take five times as long.
 */
const READ = '[ "$PWD" = "$1" ] && [ -f "./$2" ] && exec dd "if=./$2" iflag=nofollow,nonblock ' +
  `bs=${BLOCK_BYTES} count=${ENV_FILE_BYTES / BLOCK_BYTES + 1}`;

/**
 * Reads a file for an isolated program, which may be changing links meanwhile. The file must be in
 * the program's own directories, or else be reached only through links that no program can make.
 *
 * @param path an absolute path.
 * @throws {Error} with a reason that reveals nothing about other files, not even that they exist.
 */
export function readIsolatedFile(path: string, isolation: Isolation): Uint8Array {
  const real = realPathOf(path);
  if (real === undefined || !isAllowed(path, real, isolation)) {
    throw new Error(
      'there is no such file, or a link or ".." leads outside the release and its volumes: ' +
        "with --isolate, name a file of the machine by its real, absolute path",
    );
  }
  const slash = real.lastIndexOf("/");
  const cwd = real.slice(0, slash) || "/";
  const { success, stdout } = new Deno.Command("/bin/sh", {
    args: ["-c", READ, "sh", cwd, real.slice(slash + 1)],
    cwd,
    clearEnv: true,
    env: { PATH: "/usr/bin:/bin" },
    stderr: "null",
  }).outputSync();
  if (!success) throw new Error("it is not a regular file that the node may read");
  if (stdout.length <= ENV_FILE_BYTES) return stdout;
  throw new FileTooLarge(ENV_FILE_BYTES);
}

function isAllowed(path: string, real: string, { release, volumes }: Isolation): boolean {
  const isOwn = [release, ...volumes].some((top) => real.startsWith(`${realPathOf(top) ?? top}/`));
  if (isOwn) return true;
  // The release belongs to the node's user, and `Deno.uid` needs a permission.
  const isRoot = Deno.statSync(release).uid === 0;
  return !pathSegments(path).includes("..") && withSystemLinks(path, isRoot) === real;
}

/** Resolves a path up to the first directory that could be the volume of any application. */
function withSystemLinks(path: string, isRoot: boolean): string {
  const [resolved, left]: [string[], string[]] = [[], pathSegments(path)];
  for (let links = 0; left.length > 0 && links <= LINKS;) {
    const name = left.shift() as string;
    if (name === "..") resolved.pop();
    else resolved.push(name);
    const here = `/${resolved.join("/")}`;
    const { isSymlink, uid, mode } = Deno.lstatSync(here);
    if (isSymlink) {
      const target = Deno.readLinkSync(here);
      resolved.splice(target.startsWith("/") ? 0 : -1);
      left.unshift(...pathSegments(target));
      links++;
      continue;
    }
    const isWritable = isRoot || uid !== 0 || ((mode as number) & 0o022) !== 0;
    // No volume may overlap `/etc`.
    if (isWritable && here !== "/" && resolved[0] !== "etc") break;
  }
  return `/${[...resolved, ...left].join("/")}`;
}

function realPathOf(path: string): string | undefined {
  try {
    return Deno.realPathSync(path);
  } catch {
    return undefined;
  }
}

/** Makes the host's shell and basic commands available inside a container image's sandbox. */
import { posix } from "node:path";

/** The directory inside a sandbox where the host's tools and their libraries are mounted. */
export const TOOLS = "/.muster";
/** Has a link to the dynamic loader for each tool, with the tool's name. */
const LOADERS = `${TOOLS}/loaders`;
/** Where the tools that build a sandbox are looked for. */
export const SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin";

const NAMES = [
  "sh",
  "dd",
  "env",
  "cp",
  "head",
  "realpath",
  "script",
  "stty",
  "tty",
  "chmod",
  "chgrp",
  "mkdir",
  "rm",
  "setsid",
  "setpriv",
] as const;
/** A program of the host that can run inside an image. */
export type ToolName = typeof NAMES[number];

/** Prints each argument's path and libraries, and then NUL. */
const PROBE_SCRIPT = `for name do path=$(command -v "$name") && echo "$path" && ldd "$path"
printf '\\0'; done`;

interface Tool {
  /** Its own path, and those of its libraries and its loader. */
  readonly files: readonly string[];
  /** The file name of its dynamic loader, unless it is linked statically. */
  readonly loader: string | undefined;
}

/**
 * Runs the host's programs inside an image, which may have no shell and another C library. Each is
 * mounted with its libraries, and started through the host's dynamic loader.
 *
 * The loader is run under the tool's name, because one binary may be many tools. uutils 0.8 chooses
 * among them by the name of the file that the kernel has executed (`AT_EXECFN`).
 */
export class HostTools {
  readonly #tools = new Map<ToolName, Tool>();

  /** Locates the tools and their libraries. A missing tool is an error only once it is used. */
  static async find(): Promise<HostTools> {
    const reports = (await hostShell(PROBE_SCRIPT, NAMES)).split("\0");
    const found = new HostTools();
    for (const [at, name] of NAMES.entries()) {
      const files = reports[at]?.match(/(?<!\S)\/\S+/g);
      if (!files) continue;
      const loader = files.map((file) => posix.basename(file)).find((file) => /^ld-/.test(file));
      found.#tools.set(name, { files, loader });
    }
    return found;
  }

  /** Whether this host has a tool. */
  has(name: ToolName): boolean {
    return this.#tools.has(name);
  }

  /** The options of bubblewrap (`bwrap`) that mount these tools. */
  mounts(names: readonly ToolName[]): string[] {
    const files = names.flatMap((name) => this.#tool(name).files);
    const targets = new Map(files.map((file) => [`${TOOLS}/${posix.basename(file)}`, file]));
    const binds = [...targets].flatMap(([to, from]) => ["--ro-bind", from, to]);
    const links = [...new Set(names)].flatMap((name) => {
      const { loader } = this.#tool(name);
      return loader === undefined ? [] : ["--symlink", `../${loader}`, `${LOADERS}/${name}`];
    });
    return ["--tmpfs", TOOLS, "--dir", LOADERS, ...binds, ...links];
  }

  /** The command line that runs a tool in the sandbox. `options` go to the dynamic loader. */
  command(name: ToolName, options: readonly string[] = ["--library-path", TOOLS]): string[] {
    const { loader } = this.#tool(name);
    const path = `${TOOLS}/${name}`;
    return loader === undefined ? [path] : [`${LOADERS}/${name}`, ...options, path];
  }

  #tool(name: ToolName): Tool {
    const tool = this.#tools.get(name);
    if (tool === undefined) throw new Error(`this host lacks the program ${name}`);
    return tool;
  }
}

/** Runs a script on the host, and returns what it prints. */
export async function hostShell(script: string, args: readonly string[]): Promise<string> {
  const { stdout } = await new Deno.Command("/bin/sh", {
    args: ["-c", script, "sh", ...args],
    clearEnv: true,
    env: { PATH: SYSTEM_PATH },
    stdin: "null",
    stderr: "null",
  }).output();
  return new TextDecoder().decode(stdout);
}

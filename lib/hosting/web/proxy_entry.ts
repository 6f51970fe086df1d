import { ClusterError, utf8Bytes } from "../../base/core/mod.ts";

/** The only argument of the proxy process. `main.ts` repeats it, to import nothing before it. */
const PROXY_ARGUMENT = "internal-http-proxy";
/**
 * Set on `globalThis` by `main.ts`, to the executable's path at startup. Linux reports another path
 * once an upgrade has moved or replaced the file.
 */
const EXECUTABLE = Symbol.for("muster.main");

/**
 * In the npm package, the build puts the proxy's bundled code here, as one line of JSON, because an
 * upgrade deletes the files of the running version.
 */
const PROXY_CODE: string = "";

/** The lines that the process of `proxyCommand` expects before any command. */
export function proxyPreamble(): string[] {
  return PROXY_CODE && !Deno.build.standalone ? [PROXY_CODE] : [];
}

/** A module that runs `PROXY_CODE` from standard input, and reads nothing beyond it. */
function loaderUrl(): string {
  return "data:text/javascript," +
    `const line = new Uint8Array(${utf8Bytes(PROXY_CODE) + 1}); let at = 0;` +
    "while (at < line.length) at += Deno.stdin.readSync(line.subarray(at)) || Deno.exit(0);" +
    "const code = JSON.parse(new TextDecoder().decode(line));" +
    "const url = URL.createObjectURL(new Blob([code], { type: 'text/javascript' }));" +
    "await (await import(url)).serveNode(); Deno.exit(0);";
}

/**
 * The command that starts the proxy process. Without `PROXY_CODE` it runs this module, whose URL is
 * valid in the source tree and in a bundle alike.
 *
 * @param readable the directories that it may read.
 * @param checksUsers whether it runs the system's tools to find the user of a connection.
 * @throws {ClusterError} `NOT_SUPPORTED` in a compiled program that embeds the library.
 */
export function proxyCommand(readable: readonly string[] = [], checksUsers = false): string[] {
  const executable = ownExecutable("the HTTP proxy");
  if (Deno.build.standalone) return [executable, PROXY_ARGUMENT];
  const flags = ["--quiet", ...packageFlags(), "--no-prompt", "--allow-net"];
  flags.push("--allow-sys=hostname");
  if (checksUsers) flags.push("--allow-run");
  flags.push(...readable.map((path) => `--allow-read=${path.replaceAll(",", ",,")}`));
  // When every core is busy, the proxy would wait for the garbage collector's helper threads.
  flags.push("--v8-flags=--single-threaded-gc");
  return [executable, "run", ...flags, PROXY_CODE ? loaderUrl() : import.meta.url, PROXY_ARGUMENT];
}

/** A bundle contains its npm packages. A source tree has them checked against its lock file. */
function packageFlags(): string[] {
  const { protocol, pathname } = new URL(import.meta.url);
  if (!pathname.endsWith(".ts")) return ["--no-config", "--no-lock", "--no-npm"];
  if (protocol !== "file:") return ["--no-config", "--no-lock"];
  return [`--config=${import.meta.dirname}/../../../deno.json`];
}

/**
 * The path of Deno, or of the compiled binary, to start a process for `purpose`.
 *
 * @throws {ClusterError} `NOT_SUPPORTED` in another compiled program, which would run itself.
 */
export function ownExecutable(purpose: string): string {
  if (!Deno.build.standalone || EXECUTABLE in globalThis) {
    return Reflect.get(globalThis, EXECUTABLE) ?? Deno.execPath().replace(/ \(deleted\)$/, "");
  }
  throw new ClusterError(
    "NOT_SUPPORTED",
    `Cannot start ${purpose} from a compiled program that embeds Muster: ` +
      "use deno run, or the muster binary",
  );
}

/** Runs the proxy in this process, and exits when the node closes its standard input. */
export async function runProxy(): Promise<never> {
  const { serveNode } = await import("./proxy/mod.ts");
  await serveNode();
  Deno.exit(0);
}

// A bundler replaces `import.meta.main` with a constant. A top-level `await` could deadlock there,
// because the imported chunk may import this one.
if (globalThis.Deno?.args[0] === PROXY_ARGUMENT && Deno.mainModule === import.meta.url) {
  void runProxy();
}

import { ClusterError } from "../core/mod.ts";

/** The only argument of the proxy process. `main.ts` repeats it, to import nothing before it. */
const PROXY_ARGUMENT = "internal-http-proxy";
/** Set on `globalThis` by `main.ts`. Another compiled program would run itself, not the proxy. */
const IS_MUSTER = Symbol.for("muster.main");

/**
 * The command that starts the proxy process. It runs this module, whose URL is valid in the source
 * tree and in a bundle alike.
 *
 * @param readable a directory that it may read.
 * @throws {ClusterError} `NOT_SUPPORTED` in a compiled program that embeds the library.
 */
export function proxyCommand(readable?: string): string[] {
  // Linux adds this suffix once an upgrade has replaced the file.
  const executable = Deno.execPath().replace(/ \(deleted\)$/, "");
  if (Deno.build.standalone) {
    if (IS_MUSTER in globalThis) return [executable, PROXY_ARGUMENT];
    throw new ClusterError(
      "NOT_SUPPORTED",
      "Cannot start the HTTP proxy from a compiled program that embeds Muster: " +
        "use deno run, or the muster binary",
    );
  }
  const flags = ["--quiet", "--no-config", "--no-lock", "--no-npm", "--no-prompt", "--allow-net"];
  flags.push("--allow-sys=hostname");
  if (readable !== undefined) flags.push(`--allow-read=${readable.replaceAll(",", ",,")}`);
  // When every core is busy, the proxy would wait for the garbage collector's helper threads.
  flags.push("--v8-flags=--single-threaded-gc");
  return [executable, "run", ...flags, import.meta.url, PROXY_ARGUMENT];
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

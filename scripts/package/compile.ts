/**
 * Builds the program into binaries that need no Deno: `dist/muster-TARGET` and `dist/SHA256SUMS`.
 * The binary of this platform must pass `try_binary.ts` first.
 *
 * `deno compile` downloads `denort`, the runtime that it embeds. A machine that cannot reach it
 * sets `DENORT_BIN` to a denort of this platform, and `COMPILE_DENO` to the Deno of the same
 * version.
 *
 * @module
 */
import { ProgressLine, progressTerminal } from "../../lib/cli/terminal/mod.ts";
import { replaceFileBy } from "../../lib/base/io/disk/mod.ts";
import FLAGS from "./npm/deno_flags.json" with { type: "json" };
import { onStopSignal } from "./stop_signal.ts";
import { binaryName, ownTarget, type Target, TARGETS } from "./targets.ts";
import { readArguments } from "../dev/read_arguments.ts";

const NAMES = TARGETS.map(({ name }) => name).join(", ");

/** Where the bundled program lies while it is compiled. */
const BUNDLE = "bundle";

/** Milliseconds between two words on how far it is. */
const PROGRESS_MS = 200;

/** Exit code when denort is not to be had: the program may be sound all the same. */
const NO_DENORT_EXIT_CODE = 3;

const HELP = `Builds Muster into binaries that need no Deno, and tries the one for this platform.

Usage: deno task compile [--all | --target TARGET] [--modules DIR] [--output DIR] [--skip-checks]

  --all            all six targets (each downloads its runtime once)
  --target TARGET  one of: ${NAMES}
  --modules DIR    for muster init and machine, use what scripts/package/modules.ts has built
  --output DIR     the output directory (default: dist)
  --skip-checks    do not try the binary
  -h, --help       this text

The checks are a join, a failover, a secured node and the HTTP proxy, all on loopback. The last two
are reported as not run if the embedded runtime is older than Deno 2.9. If a check fails, the output
directory stays as it was.

Environment:
  DENORT_BIN       the runtime to embed instead of a download; it fits this platform only
  COMPILE_DENO     the Deno that compiles: it must have the version of DENORT_BIN

Exit codes: 0 done, 1 failed, 2 usage, ${NO_DENORT_EXIT_CODE} the runtime could not be downloaded`;

interface Plan {
  targets: readonly Target[];
  modules: string | undefined;
  output: string;
  skipsChecks: boolean;
}

/** What the arguments ask for; a text is what is wrong with them. */
function planOf(args: readonly string[], hasOwnRuntime: boolean): Plan | string {
  const flags = readArguments(args, {
    boolean: ["all", "skip-checks"],
    string: ["target", "modules", "output"],
    default: { output: "dist" },
  });
  if (typeof flags === "string") return flags;
  const named = flags["target"];
  const target = named === undefined ? ownTarget() : TARGETS.find(({ name }) => name === named);
  if (target === undefined) {
    return `Unknown target "${named ?? Deno.build.target}": one of ${NAMES}`;
  }
  const targets = flags["all"] === true ? TARGETS : [target];
  if (hasOwnRuntime && targets.some(({ name }) => name !== Deno.build.target)) {
    return `DENORT_BIN is a runtime of ${Deno.build.target}: unset it to build other targets`;
  }
  const modules = flags["modules"] === undefined ? undefined : String(flags["modules"]);
  const skipsChecks = flags["skip-checks"] === true;
  return { targets, modules, output: String(flags["output"]), skipsChecks };
}

/** What became of one build: the name of its file, or the exit code. */
type Built = { name: string } | { code: number };

/** Builds one target of the bundled program into a folder. */
async function compile(
  target: Target,
  folder: string,
  signal: AbortSignal,
  progress: ProgressLine,
): Promise<Built> {
  const name = binaryName(target);
  if (!Deno.stderr.isTerminal()) console.error(`Compiling ${name}`);
  const { code, stderr } = await new Deno.Command(
    Deno.env.get("COMPILE_DENO") ?? Deno.execPath(),
    {
      // A code cache would save another fifth of the start, but it lies in the folder for temporary
      // files, under a name that anybody may take before, and what it holds is run.
      args: ["compile", "--no-check", "--no-code-cache", ...FLAGS.permissions, FLAGS.heap]
        // The binary starts itself to copy volumes. `--allow-run` gives it as much already.
        .concat("--allow-ffi")
        .concat("--config", `${folder}/${BUNDLE}/deno.json`, "--no-lock")
        .concat("--include", `${folder}/${BUNDLE}`)
        .concat(target.name === Deno.build.target ? [] : ["--target", target.name])
        .concat("--output", `${folder}/${name}`, `${folder}/${BUNDLE}/main.js`),
      env: { NO_COLOR: "1" },
      stdin: "null",
      stdout: "null",
      stderr: "piped",
      signal,
    },
  ).output();
  signal.throwIfAborted();
  if (code === 0) return { name };
  progress[Symbol.dispose]();
  const report = new TextDecoder().decode(stderr).trim();
  console.error(report);
  if (!/\bDownload\b.*denort/.test(report)) return { code: 1 };
  console.error(
    `\nCannot download the runtime of ${target.name}: try again where its host can be reached, or set DENORT_BIN to a ` +
      "denort of this platform and COMPILE_DENO to the Deno of the same version",
  );
  return { code: NO_DENORT_EXIT_CODE };
}

/** The line that `sha256sum --check` reads. */
async function checksumLine(folder: string, name: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", await Deno.readFile(`${folder}/${name}`));
  return `${new Uint8Array(digest).toHex()}  ${name}\n`;
}

/** Writes the program to compile into a new directory. `modules` is the value of `--modules`. */
export type Bundler = (directory: string, modules?: string) => Promise<void>;

/** The TypeScript compiler needs more permissions than this script, and would block its signals. */
async function bundleInChild(directory: string, modules?: string): Promise<void> {
  const script = new URL("binary_bundle.ts", import.meta.url).href;
  const args = ["run", "--quiet", "--allow-all", script, directory].concat(modules ?? []);
  // Ctrl-C ends the child before it can delete its temporary files.
  const temporary = await Deno.makeTempDir({ prefix: "muster-bundle-" });
  try {
    const env = { TMPDIR: temporary };
    const { success, stderr } = await new Deno.Command(Deno.execPath(), { args, env }).output();
    if (!success) throw new Error(`Cannot bundle: ${new TextDecoder().decode(stderr).trim()}`);
  } finally {
    await Deno.remove(temporary, { recursive: true });
  }
}

/**
 * Tries this platform's binary in a directory, and names the binaries that are not tried.
 *
 * @returns false if a check failed.
 */
async function tryBinaries(plan: Plan, directory: string, signal: AbortSignal): Promise<boolean> {
  const own = plan.targets.find((target) => target === ownTarget());
  for (const target of plan.targets.filter((target) => target !== own)) {
    console.error(`Not tried: ${binaryName(target)} is for another platform`);
  }
  if (own === undefined) return true;
  if (plan.skipsChecks) {
    console.error(`Not tried: ${binaryName(own)} (--skip-checks)`);
    return true;
  }
  // The checks need the network and the environment, which this script may not access.
  const script = new URL("try_binary.ts", import.meta.url).href;
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "--allow-all", script, directory],
    stdin: "null",
    stdout: "null",
    stderr: "inherit",
    // On Windows, Ctrl-C reaches the child anyway, and our signal would kill it before its cleanup.
    ...Deno.build.os === "windows" ? {} : { signal },
  }).output();
  return success;
}

/**
 * Builds all targets in a folder of their own, and moves them to the others when all are there and
 * the checks have passed: what a compile that fails would have replaced stays as it was.
 *
 * @returns the exit code.
 */
async function build(plan: Plan, bundle: Bundler, signal: AbortSignal): Promise<number> {
  const { targets, modules, output } = plan;
  using progress = new ProgressLine(progressTerminal(), performance, "compile");
  const names: string[] = [];
  const next = () => targets[Math.min(names.length, targets.length - 1)] as Target;
  const tell = () => progress.tell(names.length, targets.length, binaryName(next()));
  const timer = setInterval(tell, PROGRESS_MS);
  const folder = await Deno.makeTempDir({ dir: output, prefix: ".compile-" });
  try {
    await bundle(`${folder}/${BUNDLE}`, modules);
    let checksums = "";
    for (const target of targets) {
      signal.throwIfAborted();
      const built = await compile(target, folder, signal, progress);
      if ("code" in built) return built.code;
      names.push(built.name);
      checksums += await checksumLine(folder, built.name);
    }
    clearInterval(timer);
    progress[Symbol.dispose]();
    await Deno.writeTextFile(`${folder}/SHA256SUMS`, checksums);
    signal.throwIfAborted();
    const hasPassed = await tryBinaries(plan, folder, signal);
    signal.throwIfAborted();
    if (!hasPassed) {
      console.error(`Nothing in ${output} was replaced. To keep this build, add --skip-checks`);
      return 1;
    }
    for (const name of names) {
      // Windows syncs only what is open for writing.
      using file = await Deno.open(`${folder}/${name}`, { write: true });
      await file.sync();
    }
    for (const name of names) {
      await Deno.rename(`${folder}/${name}`, `${output}/${name}`);
      console.log(`${output}/${name}`);
    }
    await replaceFileBy(`${output}/SHA256SUMS`, checksums);
    return 0;
  } finally {
    clearInterval(timer);
    await Deno.remove(folder, { recursive: true });
  }
}

/** Runs the command. Bundling takes seconds, so tests of the later stages replace `bundle`. */
export async function main(
  args: readonly string[],
  bundle: Bundler = bundleInChild,
): Promise<void> {
  if (args.includes("--help") || args.includes("-h")) return console.log(HELP);
  const plan = planOf(args, Deno.env.get("DENORT_BIN") !== undefined);
  if (typeof plan === "string") {
    console.error(plan);
    Deno.exit(2);
  }
  await Deno.mkdir(plan.output, { recursive: true });
  const output = await Deno.realPath(plan.output);
  const signal = onStopSignal();
  try {
    Deno.exit(await build({ ...plan, output }, bundle, signal));
  } catch (error) {
    if (!signal.aborted) throw error;
    console.error(`Interrupted: nothing in ${output} was replaced`);
    Deno.exit(1);
  }
}

if (import.meta.main) await main(Deno.args);

/**
 * Runs the command as its installations do, for benchmarks and long tests.
 *
 * `npm/deno_flags.json` holds Deno's flags for the binary and the npm command:
 *
 * - `run`: no `deno.json` or `package.json` of the user's project applies.
 * - `permissions`: all that any command needs, because a binary cannot be granted more later.
 * - `heap`: keeps the heap near the live data, as `docs/reference/storage.md` describes.
 *   These are flags and not variables, so supervised programs do not inherit them.
 *
 * @module
 */
import { bundleDoors, deferStartupImports } from "./bundle.ts";
import { ENTRIES } from "./entries.ts";
import FLAGS from "./npm/deno_flags.json" with { type: "json" };

let bundled: Promise<string> | undefined;

/**
 * Bundles this tree as the npm package does, and returns the path of its `main.js`, which lasts
 * until this process ends. `muster init` does not work in it. The slow tests share one, through
 * `MUSTER_TEST_INSTALLED`.
 */
export function installedMain(): Promise<string> {
  return bundled ??= (async () => {
    const shared = Deno.env.get("MUSTER_TEST_INSTALLED");
    if (shared !== undefined) return shared;
    const directory = await Deno.makeTempDir({ prefix: "muster-installed-" });
    addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
    await bundleDoors(directory, "", "main.ts", ...ENTRIES.map(({ module }) => `${module}.ts`));
    await deferStartupImports(directory);
    const main = `${directory}/main.js`;
    // The first start fills Deno's caches, which takes about 50 MB that no later start needs.
    const [program = "", ...args] = [...installedCommand(main), "--help"];
    await new Deno.Command(program, { args }).output();
    return main;
  })();
}

/** The command line with which the npm command runs a bundled `main.js`. */
export function installedCommand(main: string): string[] {
  const own = Deno.env.get("DENO_V8_FLAGS");
  const heap = own ? `${FLAGS.heap},${own}` : FLAGS.heap;
  return [Deno.execPath(), "run", ...FLAGS.run, ...FLAGS.permissions, heap, main];
}

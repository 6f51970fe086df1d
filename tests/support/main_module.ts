import "./own_state.ts";

/** The program's entry point in the source tree. */
export const SOURCE_MAIN: string = new URL("../../main.ts", import.meta.url).pathname;

/**
 * The module that tests start the program from. `deno task test:slow` sets the variable to the
 * bundle that the binaries are made of, which starts in half the time.
 */
export const MAIN: string = Deno.env.get("MUSTER_TEST_MAIN") ?? SOURCE_MAIN;

/**
 * The module to start with an installation's V8 flags. V8 discards a module's code cache when the
 * flags change, so the slow tests have a second bundle for this: that of the npm package.
 */
export const INSTALLED_MAIN: string = Deno.env.get("MUSTER_TEST_INSTALLED") ?? MAIN;

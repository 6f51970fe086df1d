/** The program's entry point in the source tree. */
export const SOURCE_MAIN: string = new URL("../../main.ts", import.meta.url).pathname;

/**
 * The module that tests start the program from. `deno task test:slow` sets the variable to the
 * bundle that the binaries are made of, which starts in half the time.
 */
export const MAIN: string = Deno.env.get("MUSTER_TEST_MAIN") ?? SOURCE_MAIN;

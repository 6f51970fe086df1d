/** The version of this program; `deno.json` says the same, and a test keeps the two equal. */
export const VERSION = "0.9.0";
/** The commit that a binary was built from, set by the build; empty when run from source. */
export const COMMIT: string = "";

import CONFIG from "../../deno.json" with { type: "json" };

/** An entry point of the library. */
export interface Entry {
  /** Its key in `exports`: `.` or `./NAME`. */
  readonly name: string;
  /** The path of its source, and of its module in a package, without the extension. */
  readonly module: string;
}

/** The entry points of the npm and JSR packages: the `exports` of `deno.json`, but the command. */
export const ENTRIES: readonly Entry[] = Object.entries(CONFIG.exports)
  .filter(([name]) => name !== "./cli")
  .map(([name, source]) => ({ name, module: source.slice("./".length, -".ts".length) }));

/** The relative specifier of a file at the top of a package, for a module in it. */
export function specifierFrom(module: string, file: string): string {
  return `${"../".repeat(module.split("/").length - 1) || "./"}${file}`;
}

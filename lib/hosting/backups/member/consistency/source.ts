/**
 * Bundles this directory, the program that copies a volume's changing files for a backup, into one
 * script. The node pipes it to `deno run -`, since a sandbox cannot read Muster's source files.
 */
import capture from "./capture.ts" with { type: "text" };
import changes from "./changes.ts" with { type: "text" };
import files from "./files.ts" with { type: "text" };
import git from "./git.ts" with { type: "text" };
import limits from "./limits.ts" with { type: "text" };
import listing from "./listing.ts" with { type: "text" };
import make from "./make.ts" with { type: "text" };
import merge from "./merge.ts" with { type: "text" };
import main from "./main.ts" with { type: "text" };
import sqlite from "./sqlite.ts" with { type: "text" };
import survey from "./survey.ts" with { type: "text" };

/** The source of each module. A module must come after those it imports, as it needs their URLs. */
const MODULES = {
  limits,
  files,
  listing,
  capture,
  git,
  sqlite,
  survey,
  changes,
  make,
  merge,
  main,
};

/** The script. It gives each module a blob URL, points the imports at those, and runs `main`. */
export const CONSISTENCY_SOURCE: string = String.raw`
const urls = {};
for (const [name, source] of Object.entries(${JSON.stringify(MODULES)})) {
  const linked = source.replace(/"\.\/(\w+)\.ts"/g, (_, other) => JSON.stringify(urls[other]));
  urls[name] = URL.createObjectURL(new Blob([linked], { type: "application/typescript" }));
}
await (await import(urls.main)).runConsistencyStep(Deno.args);`;

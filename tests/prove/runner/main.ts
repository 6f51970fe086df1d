/**
 * `deno task prove`: runs the proofs, which are the long end-to-end tests in `tests/prove`. It
 * prints the tested commit and a Markdown table of the results.
 *
 * @module
 */
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "@std/cli/parse-args";
import { bundleProgram } from "../../../scripts/package/bundle.ts";
import { installedMain } from "../../../scripts/package/installed.ts";
import "../../support/own_state.ts";
import { checkoutId } from "./checkout.ts";
import { extendPath, missingNeeds } from "./needs.ts";
import { PROOFS } from "./proofs.ts";
import { runProof } from "./run.ts";
import { schedule } from "./schedule.ts";

/**
 * How many proofs run at once, and each proof's time limit, in the short form (`--short`) and the
 * full one. The limits are several times what the longest proof takes, including the downloads of
 * its first run. More proofs than cores starve their nodes, which causes unplanned elections.
 */
const FORMS = {
  short: { jobs: Math.min(availableParallelism(), 3), timeoutMs: 30 * 60_000 },
  full: { jobs: 1, timeoutMs: 180 * 60_000 },
};

const USAGE = `Usage: deno task prove [FLAGS] [NAME...]

  --short   Run each proof in its short form
  --resume  Skip the proofs that have passed in this form, on this commit
  --jobs N  Run up to N proofs at once (${FORMS.full.jobs}; with --short, ${FORMS.short.jobs})
  --check   Only check that this machine has what the proofs need
  --list    Only print the names

Without names it runs all proofs. Exits with 1 unless each has passed.`;

function refuse(reason: string): never {
  console.error(reason);
  Deno.exit(2);
}

/**
 * Bundles Muster once, so that the nodes and commands of all proofs start from the same bundles.
 */
async function shareBundles(): Promise<void> {
  const directory = Deno.makeTempDirSync({ prefix: "muster-prove-" });
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  await bundleProgram(directory, "");
  Deno.env.set("MUSTER_TEST_MAIN", `${directory}/main.js`);
  Deno.env.set("MUSTER_TEST_INSTALLED", await installedMain());
}

const flags = parseArgs(Deno.args, {
  boolean: ["short", "resume", "check", "list", "help"],
  string: ["jobs"],
  alias: { h: "help" },
  unknown: (word) => !word.startsWith("-") || refuse(`Unknown flag ${word} (see --help)`),
});
for (const name of flags._) {
  if (!Object.hasOwn(PROOFS, name)) refuse(`Unknown proof ${name} (see --list)`);
}
const chosen = Object.entries(PROOFS)
  .filter(([name]) => flags._.length === 0 || flags._.includes(name));
if (flags["help"] || flags["list"]) {
  console.log(flags["help"] ? USAGE : chosen.map(([name]) => name).join("\n"));
  Deno.exit();
}
const form = flags["short"] ? "short" : "full";
const jobs = Number(flags["jobs"] ?? FORMS[form].jobs);
if (!Number.isInteger(jobs) || jobs < 1) refuse("--jobs takes an integer above 0");

extendPath();
const missing = [...new Set(chosen.flatMap(([, proof]) => missingNeeds(proof)))];
if (missing.length > 0) console.error(`Missing: ${missing.join(", ")}. See tests/prove/README.md.`);
if (flags["check"]) Deno.exit(missing.length > 0 ? 1 : 0);

if (!existsSync(".git")) refuse("The proofs need a clone of the repository");
const commit = checkoutId(".");
const variant = Deno.env.has("MUSTER_PROVE_UUTILS") ? "-uutils" : "";
const results = `.toolchain/proofs/${commit}-${form}${variant}`;
Deno.mkdirSync(results, { recursive: true });

await shareBundles();

const interruption = new AbortController();
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  Deno.addSignalListener(name, () => interruption.abort());
}
const options = {
  scripts: "tests/prove",
  results,
  isShort: form === "short",
  resumes: flags["resume"] === true,
  timeoutMs: FORMS[form].timeoutMs,
  signal: interruption.signal,
  hasCheckoutChanged: () => checkoutId(".") !== commit,
};

console.log(`Commit ${commit}, ${form} form. Logs: ${results}\n`);
console.log("| Proof | Result | Seconds | Detail |\n|---|---|--:|---|");
let passed = 0;
await schedule(chosen, jobs, async (name, proof) => {
  const { outcome, seconds, detail } = await runProof(name, proof, options);
  console.log(`| ${name} | ${outcome} | ${seconds} | ${detail} |`);
  if (outcome === "passed") passed++;
}).finally(() => interruption.abort());
const minutes = (performance.now() / 60_000).toFixed(1);
console.log(`\n${passed} of ${chosen.length} passed, in ${minutes} minutes.`);
Deno.exit(passed === chosen.length ? 0 : 1);

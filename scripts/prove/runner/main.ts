/**
 * `deno task prove`: runs the long tests one at a time, and prints a table with the commit.
 *
 * @module
 */
import { parseArgs } from "@std/cli/parse-args";
import { commitOfTree } from "../../package/bundle.ts";
import { PROOFS } from "./proofs.ts";
import { runProof } from "./run.ts";

const USAGE = `Usage: deno task prove [--short] [--resume] [NAME...]

  --short   Run each proof in its short form
  --resume  Skip the proofs that have passed in this form, on this commit

Exits with 1 unless all have passed. Without names it runs them all:
${Object.keys(PROOFS).map((name) => `  ${name}`).join("\n")}`;

function refuse(reason: string): never {
  console.error(`${reason} (see --help)`);
  Deno.exit(2);
}

const flags = parseArgs(Deno.args, {
  boolean: ["short", "resume", "help"],
  alias: { h: "help" },
  unknown: (word) => !word.startsWith("-") || refuse(`Unknown flag ${word}`),
});
for (const name of flags._) if (!Object.hasOwn(PROOFS, name)) refuse(`Unknown proof ${name}`);
if (flags["help"] === true) {
  console.log(USAGE);
  Deno.exit();
}
const isShort = flags["short"] === true;
const resumes = flags["resume"] === true;
const commit = await commitOfTree();
if (resumes && !/^[\da-f]+$/.test(commit)) refuse("--resume needs a checkout without changes");

const form = isShort ? "short" : "full";
const results = `.toolchain/proofs/${commit}-${form}`;
Deno.mkdirSync(results, { recursive: true });
const options = { scripts: "scripts/prove", results, isShort, resumes };
console.log(`Commit ${commit || "unknown"}, ${form} form. Logs: ${results}\n`);
console.log("| Proof | Result | Seconds | Detail |\n|---|---|--:|---|");
for (const [name, proof] of Object.entries(PROOFS)) {
  if (flags._.length > 0 && !flags._.includes(name)) continue;
  if (await commitOfTree() !== commit) refuse("The checkout has changed during the run");
  const { outcome, seconds, detail } = await runProof(name, proof, options);
  console.log(`| ${name} | ${outcome} | ${seconds} | ${detail} |`);
  if (outcome !== "passed") Deno.exitCode = 1;
}

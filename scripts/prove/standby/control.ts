/** The negative control: with the pause off, `slow-copy` must find a corrupt copy. */
import { cp } from "node:fs/promises";
import { dirname } from "node:path";
import { assertRejects } from "@std/assert";
import { editChunks } from "../../package/bundle.ts";
import { runChecked } from "./checks.ts";
import type { StandbyLab } from "./lab.ts";
import { slowCopy } from "./scenarios.ts";
import { CorruptCopy } from "./witness.ts";

/**
 * The first edit removes the pause. The others remove the checks that notice files changing during
 * the copy: with those, a round without a pause would fail and never be promoted.
 */
const EDITS = [
  { from: /\bfence\.pause\(pauseMs\)/, to: "Promise.resolve({ resume: async () => true })" },
  { from: /\[ ! -e \/tmp\/failed \]/, to: "true" },
  { from: /STAGE, REPLACE, \[\s*0\s*\]/, to: "STAGE, REPLACE, [0, 23, 24]" },
  { from: /digest\d* !== expected\d*(?=\) \{\s*throw new Error\(\s*"the standby's)/, to: "false" },
];

/** Copies a bundle, and turns the pause off in the copy. Returns its `main.js`. */
export async function withoutPause(main: string): Promise<string> {
  const directory = await Deno.makeTempDir({ prefix: "muster-unpaused-" });
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  await cp(dirname(main), directory, { recursive: true });
  for (const { from, to } of EDITS) {
    await editChunks(directory, String(from), (text) => text.replace(from, to));
  }
  return `${directory}/main.js`;
}

/** Runs the control on a cluster of that bundle, and returns what was found. */
export async function runControl(lab: StandbyLab): Promise<string> {
  const { message } = await assertRejects(() => runChecked(lab, slowCopy), CorruptCopy);
  return `as expected: ${message.split("\n")[0]}`;
}

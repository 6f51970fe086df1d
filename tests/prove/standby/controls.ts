/** The negative controls: with a safeguard turned off, a scenario must find the damage. */
import { cp } from "node:fs/promises";
import { dirname } from "node:path";
import { editChunks } from "../../../scripts/package/bundle.ts";

interface Control {
  /** A scenario that passes without the edits. */
  readonly scenario: string;
  /** A part of the error with which it must fail. */
  readonly finding: string;
  /** Replacements in the bundle. Each must match. */
  readonly edits: readonly { readonly from: RegExp; readonly to: string }[];
}

const NO_DIGEST = {
  from: /digest\d* !== expected\d*(?=\) \{\s*throw new Error\("the standby's)/,
  to: "false",
};

/** The further controls of `--users`. */
export const OWNER_CONTROLS: Record<string, Control> = {
  "without-owners": {
    scenario: "node-crashes",
    finding: "A corrupt copy",
    edits: [{ from: /"--owner",\s*"--group",/, to: "" }, NO_DIGEST],
  },
};

export const CONTROLS: Record<string, Control> = {
  "without-pause": {
    scenario: "slow-copy",
    finding: "A corrupt copy",
    edits: [
      { from: /\bfence\.pause\(pauseMs\)/, to: "Promise.resolve({ resume: async () => true })" },
      // These three checks notice files that change during the copy, and would discard the round.
      { from: /\[ ! -e \/tmp\/failed \]/, to: "true" },
      { from: /(?<=\breplaceFlags\(this\.#sandbox\), )\[\s*0\s*\]/, to: "[0, 23, 24]" },
      NO_DIGEST,
    ],
  },
  "without-lease": {
    scenario: "round-scan-cut-holder",
    finding: "Two writers",
    edits: [{ from: /requestedAt \+ HOLDER_LEASE_MS/, to: "requestedAt + 600000" }],
  },
};

/** Copies a bundle, and makes a control's edits in the copy. Returns its `main.js`. */
export async function editedBundle(main: string, { edits }: Control): Promise<string> {
  const directory = await Deno.makeTempDir({ prefix: "muster-control-" });
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  await cp(dirname(main), directory, { recursive: true });
  for (const { from, to } of edits) {
    await editChunks(directory, String(from), (text) => text.replace(from, to));
  }
  return `${directory}/main.js`;
}

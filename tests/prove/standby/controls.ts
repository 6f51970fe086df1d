/** The negative controls: with a safeguard turned off, a scenario must find the damage. */
import { cp } from "node:fs/promises";
import { dirname } from "node:path";
import { editChunks } from "../../../scripts/package/bundle.ts";

interface Control {
  /** A scenario that passes without the edits. */
  readonly scenario: string;
  /** A part of the error with which it must fail. */
  readonly finding: string;
  /** Set if its application has `"wait": false`. */
  readonly isAsynchronous?: true;
  /** Replacements in the bundle. Each must match. */
  readonly edits: readonly { readonly from: RegExp; readonly to: string }[];
}

/** The further controls of `--users`. */
export const OWNER_CONTROLS: Record<string, Control> = {
  "without-owners": {
    scenario: "node-crashes",
    finding: "A corrupt copy",
    edits: [{ from: /\bsetOwner\(place, patch\)/g, to: "void 0" }],
  },
};

/** The controls of `--wait`, in place of all others. */
export const WAIT_CONTROLS: Record<string, Control> = {
  "without-wait": {
    scenario: "trial-late-failover",
    finding: "acknowledged uploads are lost",
    isAsynchronous: true,
    edits: [],
  },
  "without-holder-sync": {
    scenario: "trial-random-return",
    finding: "acknowledged uploads are lost",
    edits: [{ from: /needsSync && reader\d*\.call\("sync"\)/, to: "false" }],
  },
};

export const CONTROLS: Record<string, Control> = {
  "without-pause": {
    scenario: "slow-copy",
    finding: "A corrupt copy",
    edits: [
      { from: /\bfence\.pause\(pauseMs\)/, to: "Promise.resolve({ resume: async () => true })" },
      // A pass notices files that change meanwhile, and would be repeated.
      { from: /!last\d*\.isMoment/g, to: "false" },
    ],
  },
  "without-lease": {
    scenario: "round-pass-cut-holder",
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

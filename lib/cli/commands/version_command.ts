import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { JSON_FLAG } from "../arguments/flag_values.ts";
import { jsonLine } from "../terminal/mod.ts";
import { versionText } from "../output/version_text.ts";
import { COMMIT, VERSION } from "../../base/core/mod.ts";

/** `muster version`, as `muster --version`. */
export const versionCommand: Command = {
  name: "version",
  summary: "print the version, commit and runtime",
  usage: ["version"],
  flags: [JSON_FLAG],
  examples: [["muster version", "muster --version says the same"]],
  arguments: [0, 0],
  run(args, context) {
    const { output, runtime = [] } = context;
    const [runsOn = null, target = null] = runtime;
    const commit = COMMIT === "" ? null : COMMIT;
    output.out(
      args.isOn("json")
        ? jsonLine({ version: VERSION, commit, runtime: runsOn, target })
        : versionText(context),
    );
    return Promise.resolve(EXIT.done);
  },
};

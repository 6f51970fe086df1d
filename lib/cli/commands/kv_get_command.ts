import type { KeyValue } from "../../cluster/state/access/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../arguments/flag_values.ts";
import { askState, entryView } from "../../messaging/client/mod.ts";
import { readFields, REVISION_FLAG, STALE_FLAG, valueText } from "../arguments/kv_value.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";

/** `muster kv get KEY`: one key. */
export const kvGetCommand: Command = {
  name: "kv get",
  summary: "read a key",
  usage: ["kv get KEY"],
  flags: [
    REVISION_FLAG,
    STALE_FLAG,
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "key, value, revision and more as one JSON document, or null" },
    TIMEOUT_FLAG,
  ],
  details: "Prints the value and a newline: strings as they are, everything else as JSON. " +
    "Control characters are escaped on a terminal, but not in a file or pipe. A missing key " +
    "exits with 1; with --json it prints null and exits with 0.",
  examples: [
    ["muster kv get color", "blue"],
    ["muster kv get color --json", `{"key":"color","value":"blue","revision":7,…}`],
    ["muster kv get color --stale", "works without a quorum"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const [key = ""] = args.positionals;
    const request = { op: "get", key, ...readFields(args) } as const;
    const { result } = await withClient(
      args,
      context,
      (access) => askState<{ entry: KeyValue | null }>(access, request),
    );
    const { entry } = result;
    if (args.isOn("json")) context.output.out(jsonLine(entry === null ? null : entryView(entry)));
    else if (entry !== null) {
      const { output } = context;
      output.out(valueText(entry.value, output.isTerminal));
    } else {
      // A missing key is not a `ClusterError`: the read itself succeeded.
      context.output.err(`muster: No key "${sanitize(key)}"`);
      return EXIT.failed;
    }
    return EXIT.done;
  },
};

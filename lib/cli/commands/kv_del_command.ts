import type { DeleteResult } from "../../cluster/state/access/mod.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { askState } from "../../messaging/client/mod.ts";
import { selectorOf } from "../arguments/kv_value.ts";
import { jsonLine } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";

/** `muster kv del KEY`: deletes a key, or all with a prefix. */
export const kvDelCommand: Command = {
  name: "kv del",
  summary: "delete a key, or all with a prefix",
  usage: ["kv del KEY", "kv del --prefix P"],
  flags: [
    { name: "prefix", value: "P", summary: "delete all keys with this prefix atomically" },
    ...CLIENT_FLAGS,
  ],
  details: "Prints the number of deleted keys. Deleting nothing is not an error.",
  examples: [
    ["muster kv del color", "one key"],
    ["muster kv del --prefix jobs/", "all keys with the prefix"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const selector = selectorOf(args);
    if (selector === undefined) throw new UsageError("Specify a KEY or --prefix P");
    const command = { type: "delete", ...selector } as const;
    const { revision, result } = await withClient(
      args,
      context,
      (access) => askState<DeleteResult>(access, { op: "apply", command }),
    );
    const { deleted } = result;
    context.output.out(
      args.isOn("json") ? jsonLine({ deleted, revision }) : `deleted ${deleted}`,
    );
    return EXIT.done;
  },
};

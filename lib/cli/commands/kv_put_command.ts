import type { PutResult } from "../../cluster/state/access/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS, integerOf } from "../arguments/flag_values.ts";
import { askState } from "../../messaging/client/mod.ts";
import { readValue, VALUE_DETAILS, VALUE_FLAGS, valueTextOf } from "../arguments/kv_value.ts";
import { jsonLine } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";

/** `muster kv put KEY VALUE`: writes a key. */
export const kvPutCommand: Command = {
  name: "kv put",
  summary: "write a key",
  usage: ["kv put KEY VALUE", "kv put KEY -"],
  flags: [
    ...VALUE_FLAGS,
    { name: "lease", value: "ID", summary: "delete the key when this lease ends" },
    ...CLIENT_FLAGS,
  ],
  details: `${VALUE_DETAILS}\n` +
    "With -, the value is read from stdin as UTF-8, without its final newline. Put a value like " +
    "-5 after --.\n" +
    "A program run by muster lock gets the lock's lease in MUSTER_LOCK_LEASE. If the connection " +
    "breaks before the reply, the key may or may not have been written.",
  examples: [
    ["muster kv put color blue", "a string"],
    [`muster kv put limits '{"cpu":2}'`, "a JSON document"],
    ["muster kv put --text version 2", 'the string "2"'],
    ["muster kv put motd - < motd.txt", "from a file"],
  ],
  arguments: [2, 2],
  async run(args, context) {
    const [key = "", argument = ""] = args.positionals;
    const value = readValue(await valueTextOf(argument, context), args);
    const lease = integerOf(args, "lease", 1);
    const command = { type: "put", key, value, ...(lease === undefined ? {} : { lease }) } as const;
    const { revision, result } = await withClient(
      args,
      context,
      (access) => askState<PutResult>(access, { op: "apply", command }),
    );
    const { createRevision, version } = result;
    context.output.out(
      args.isOn("json")
        ? jsonLine({ key, revision, createRevision, version })
        : `revision ${revision}, version ${version}`,
    );
    return EXIT.done;
  },
};

import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { kvCasCommand } from "./kv_cas_command.ts";
import { kvDelCommand } from "./kv_del_command.ts";
import { kvExportCommand } from "./kv_export_command.ts";
import { kvGetCommand } from "./kv_get_command.ts";
import { kvImportCommand } from "./kv_import_command.ts";
import { kvListCommand } from "./kv_list_command.ts";
import { kvPutCommand } from "./kv_put_command.ts";
import { kvTxnCommand } from "./kv_txn_command.ts";
import { kvWatchCommand } from "./kv_watch_command.ts";

/** `muster kv …`: the key-value store. */
export const kvCommand: Command = {
  name: "kv",
  summary: "read, write and watch the key-value store",
  usage: ["kv get|put|del|cas|list|watch|txn|export|import [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "Keys are strings and values are JSON. Every write gets the next revision. Reads are " +
    "linearizable and need a quorum, unless you pass --stale. Keys that start with $ are " +
    "reserved and read-only. See muster kv COMMAND --help for details.",
  examples: [
    ["muster kv put color blue", "a string"],
    [`muster kv put limits '{"cpu":2}'`, "a JSON document"],
    ["muster kv get color", "print the value"],
    ["muster kv watch --prefix jobs/", "changes as they happen"],
  ],
  arguments: [0, 0],
  subcommands: {
    get: () => Promise.resolve(kvGetCommand),
    put: () => Promise.resolve(kvPutCommand),
    del: () => Promise.resolve(kvDelCommand),
    cas: () => Promise.resolve(kvCasCommand),
    list: () => Promise.resolve(kvListCommand),
    watch: () => Promise.resolve(kvWatchCommand),
    txn: () => Promise.resolve(kvTxnCommand),
    export: () => Promise.resolve(kvExportCommand),
    import: () => Promise.resolve(kvImportCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};

import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";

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
    get: async () => (await import("./kv_get_command.ts")).kvGetCommand,
    put: async () => (await import("./kv_put_command.ts")).kvPutCommand,
    del: async () => (await import("./kv_del_command.ts")).kvDelCommand,
    cas: async () => (await import("./kv_cas_command.ts")).kvCasCommand,
    list: async () => (await import("./kv_list_command.ts")).kvListCommand,
    watch: async () => (await import("./kv_watch_command.ts")).kvWatchCommand,
    txn: async () => (await import("./kv_txn_command.ts")).kvTxnCommand,
    export: async () => (await import("./kv_export_command.ts")).kvExportCommand,
    import: async () => (await import("./kv_import_command.ts")).kvImportCommand,
  },
  run: () => Promise.resolve(EXIT.usage),
};

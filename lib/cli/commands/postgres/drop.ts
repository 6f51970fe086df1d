import { findUpdatedDatabase, POSTGRES_COMMAND_MS } from "../../../hosting/procedures/mod.ts";
import { runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import { confirm, YES_FLAG } from "../../arguments/confirm.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { formatBytes, jsonLine } from "../../terminal/mod.ts";
import { AppSession } from "../apps/mod.ts";
import { FLAGS } from "./flags.ts";

/** `muster postgres drop`: deletes one database of a server. */
export const dropCommand: Command = {
  name: "postgres drop",
  summary: "delete a database that no application is linked to",
  usage: ["postgres drop DB NAME [--yes] [FLAGS]"],
  flags: [YES_FLAG, ...FLAGS],
  details: "NAME is a database that muster postgres status lists, such as one that was replaced, " +
    "loaded with --as, or unlinked. Its connections end.",
  examples: [["muster postgres drop db shop-staging", "after muster postgres unlink"]],
  arguments: [2, 2],
  async run(args, context) {
    const [app = "", database = ""] = args.positionals;
    await using session = await AppSession.open(args, context);
    await findUpdatedDatabase(session, app);
    const run = (command: string, ...words: string[]): Promise<string> =>
      runAdmin(session, {
        app,
        words: ["loading", command, app, database, ...words],
        purpose: `drop ${database}`,
        timeoutMs: timeoutOf(args) ?? POSTGRES_COMMAND_MS,
      });
    const { oid, bytes }: { oid: number; bytes: number } = JSON.parse(await run("check-drop"));
    const title = `${database} in ${app} (${formatBytes(bytes)})`;
    await confirm(args, context, `delete ${title}`);
    await run("drop", String(oid));
    session.say(`Dropped ${title}`);
    if (args.isOn("json")) context.output.out(jsonLine({ app, database, bytes }));
    return EXIT.done;
  },
};

import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import { findDatabase, onceReported } from "../../../hosting/procedures/mod.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { POSTGRES_STATUS_MS } from "../../limits.ts";
import { jsonLine, paletteFor } from "../../terminal/mod.ts";
import { AppSession } from "../apps/mod.ts";
import { FLAGS } from "./flags.ts";
import { gatherStatus } from "./status_report.ts";
import { statusText } from "./status_text.ts";

/** `muster postgres status`. */
export const statusCommand: Command = {
  name: "postgres status",
  summary: "show copies, sizes, slow queries and restorable times",
  usage: ["postgres status [DB] [FLAGS]"],
  flags: FLAGS,
  details: "The exit code is 1 if a database has no primary that accepts new connections. The " +
    "text of queries needs an admin token.",
  examples: [["muster postgres status", "all databases"]],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const [name] = args.positionals;
    await using session = await AppSession.open(args, context);
    const found = name === undefined
      ? await onceReported(session.clock, async () => (await session.ask({ op: "list" })).apps)
      : [await findDatabase(session, name)];
    const timeoutMs = timeoutOf(args) ?? POSTGRES_STATUS_MS;
    const databases = await gatherStatus(session.client, found, timeoutMs);
    const paint = paletteFor(output.isTerminal, output.columns);
    const texts = databases.map((each) => statusText(each, paint, contextSuffix(args)));
    const text = texts.join("\n\n") || "There are no databases: see muster postgres create";
    output.out(args.isOn("json") ? jsonLine({ databases }) : text);
    return databases.every(({ copies }) => primaryOf(copies)?.isReady) ? EXIT.done : EXIT.failed;
  },
};

import { primaryOf } from "../../hosting/apps/copies/mod.ts";
import type { Command } from "../command.ts";
import { AppSession, copiesText } from "../commands/apps/mod.ts";
import { EXIT } from "../exit_code.ts";
import { jsonLine, paletteFor, sanitize } from "../terminal/mod.ts";
import { databaseIn, findDatabase } from "./database.ts";
import { FLAGS } from "./flags.ts";

/** `muster postgres status`. */
export const statusCommand: Command = {
  name: "postgres status",
  summary: "show the copies' roles and lag, and what they wait for",
  usage: ["postgres status [DB] [FLAGS]"],
  flags: FLAGS,
  details: "The exit code is 1 if a database has no primary that accepts new connections.",
  examples: [["muster postgres status", "all databases"]],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const [name] = args.positionals;
    await using session = await AppSession.open(args, context);
    const found = name === undefined
      ? (await session.ask({ op: "list" })).apps.flatMap((view) => databaseIn(view) ?? [])
      : [await findDatabase(session, name)];
    const databases = found.map(({ view, port, replication: { wanted, copies } }) => {
      const problems = (view.problems ?? []).map(({ message }) =>
        message.replace(/^Volume data:/, `${view.name}:`)
      );
      return { name: view.name, port, wanted, copies, problems };
    });
    const paint = paletteFor(output.isTerminal, output.columns);
    const texts = databases.map(({ name, port, copies, problems }) =>
      [`${name}, at port ${port}`, copiesText(copies, paint), ...problems.map(sanitize)].join("\n")
    );
    const text = texts.join("\n\n") || "There are no databases: see muster postgres create";
    output.out(args.isOn("json") ? jsonLine({ databases }) : text);
    return databases.every(({ copies }) => primaryOf(copies)?.isReady) ? EXIT.done : EXIT.failed;
  },
};

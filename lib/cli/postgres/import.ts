import type { Command } from "../command.ts";
import { AppSession } from "../commands/apps/mod.ts";
import { EXIT } from "../exit_code.ts";
import { LOAD_FLAGS, prepareLoad, runLoad } from "./load.ts";

/** `muster postgres import`: loads a dump from the operator's machine. */
export const importCommand: Command = {
  name: "postgres import",
  summary: "replace an application's database with a dump",
  usage: ["postgres import DB APP FILE [--as NAME] [--yes] [FLAGS]"],
  flags: LOAD_FLAGS,
  details: "FILE comes from pg_dump --format custom, and - reads standard input. The application " +
    "keeps running while the dump loads. Its connections are closed once, when the database is " +
    "replaced. The replaced database is kept until you drop it.",
  examples: [
    ["muster postgres import db shop shop.dump", "asks before it replaces shop's database"],
    ["muster postgres import db shop shop.dump --as trial", "beside that database"],
  ],
  arguments: [3, 3],
  async run(args, context) {
    const [app = "", name = "", path = ""] = args.positionals;
    const { bytes, size = 0 } = await context.openInput(path);
    await using session = await AppSession.open(args, context);
    const description = path === "-" ? "the dump on standard input" : path;
    const load = await prepareLoad(session, args, context, { app, name, description, bytes: size });
    await runLoad(load, { type: "file", bytes });
    return EXIT.done;
  },
};

import { readdirSync, statSync } from "node:fs";
import type { Command } from "../../command.ts";
import { AppSession } from "../apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { streamTar } from "../../package/mod.ts";
import { ALLOW_EMPTY_FLAG, LOAD_FLAGS, prepareLoad, runLoad } from "./load.ts";

/** `muster postgres import`: loads a dump from the operator's machine. */
export const importCommand: Command = {
  name: "postgres import",
  summary: "replace an application's database with a dump",
  usage: ["postgres import DB APP FILE [--as NAME] [--yes] [FLAGS]"],
  flags: [ALLOW_EMPTY_FLAG, ...LOAD_FLAGS],
  details: "FILE comes from pg_dump, in any format, and - reads standard input. psql's commands " +
    "are not run. The application keeps running while the dump loads. Its connections are closed " +
    "once, when the database is replaced. The replaced database is kept until you drop it.",
  examples: [
    ["muster postgres import db shop shop.sql", "asks before it replaces shop's database"],
    ["muster postgres import db shop shop.dump --as trial", "beside that database"],
  ],
  arguments: [3, 3],
  async run(args, context) {
    const [app = "", name = "", path = ""] = args.positionals;
    const { bytes, size = 0 } = await openDump(context, path);
    await using session = await AppSession.open(args, context);
    const description = path === "-" ? "the dump on standard input" : path;
    const request = { app, name, description, bytes: size, mayBeEmpty: args.isOn("allow-empty") };
    const load = await prepareLoad(session, args, context, request);
    await runLoad(load, { type: "file", bytes });
    return EXIT.done;
  },
};

/** Opens a file or stdin, or streams a dump in directory format as a tar archive. */
async function openDump(
  context: CommandContext,
  path: string,
): Promise<{ bytes: AsyncIterable<Uint8Array>; size?: number }> {
  if (path === "-") return await context.openInput(path);
  let names: string[];
  try {
    names = readdirSync(path);
  } catch {
    // It is not a readable directory. `openInput` opens a file, or explains why it cannot.
    return await context.openInput(path);
  }
  if (!names.includes("toc.dat")) {
    throw new UsageError(`${path} is not from pg_dump --format directory: it has no toc.dat`);
  }
  const dumpFiles = names.filter((name) => /^\w{1,40}\.(dat|toc)(\.\w{2,3})?$/.test(name));
  const files = dumpFiles.map((name) => ({
    name,
    size: statSync(`${path}/${name}`).size,
    read: async function* () {
      yield* (await context.openInput(`${path}/${name}`)).bytes;
    },
  }));
  return { bytes: streamTar(files), size: files.reduce((sum, { size }) => sum + size, 0) };
}

import { findUpdatedDatabase, POSTGRES_COMMAND_MS } from "../../../hosting/procedures/mod.ts";
import { AdminScript, runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import { AppSession } from "../apps/mod.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { ALLOW_EMPTY_FLAG, LOAD_FLAGS, prepareLoad, runLoad } from "./load.ts";

/** What `admin.py loading describe` prints about the source. */
type Described = { database: string; kind: string; bytes: number };

/** `muster postgres copy`: loads a database from another, on the same server or a different one. */
export const copyCommand: Command = {
  name: "postgres copy",
  summary: "replace a database with a copy of another",
  usage: ["postgres copy DB SOURCE APP [--as NAME] [--yes] [FLAGS]"],
  flags: [ALLOW_EMPTY_FLAG, ...LOAD_FLAGS],
  details: "SOURCE and APP are applications or databases in DB. OTHER/SOURCE is on the server " +
    "OTHER. Both applications keep running. APP's connections are closed once, when its database " +
    "is replaced. The replaced database is kept until you drop it.",
  examples: [
    ["muster postgres copy db shop shop-staging", "refresh staging"],
    ["muster postgres copy db18 db/shop shop", "to a server with a newer version"],
  ],
  arguments: [3, 3],
  async run(args, context) {
    const [app = "", given = "", name = ""] = args.positionals;
    const [, server = app, source] = /^(?:([^/]+)\/)?([^/]+)$/.exec(given) ?? [];
    if (source === undefined) throw new UsageError(`Invalid "${given}": expected [OTHER/]SOURCE`);
    await using session = await AppSession.open(args, context);
    await findUpdatedDatabase(session, server);
    const reading = { app: server, purpose: `read ${source} in ${server}` };
    const output = await runAdmin(session, {
      ...reading,
      words: ["loading", "describe", source],
      timeoutMs: timeoutOf(args) ?? POSTGRES_COMMAND_MS,
    });
    const { database, kind, bytes }: Described = JSON.parse(output);
    const description = `a copy of ${database} in ${server}`;
    // A load keeps the database that it replaces, and copying that one back undoes the load. It may
    // well be empty, if that load was the first.
    const mayBeEmpty = args.isOn("allow-empty") || kind === "replaced";
    const request = { app, name, description, bytes, mayBeEmpty };
    const load = await prepareLoad(session, args, context, request);
    // `loading share` prints a temporary login to the source, which is valid while the script runs.
    // The target's member connects with it, so the data does not pass through this machine.
    await using sharing = new AdminScript(
      session,
      { ...reading, words: ["loading", "share", database] },
      { idleMs: 0, timeoutMs: timeoutOf(args) },
    );
    const { value: login = "" } = await sharing.lines().next();
    await runLoad(load, { type: "server", login });
    return EXIT.done;
  },
};

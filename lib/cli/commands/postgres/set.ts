/** `muster postgres set`. The database's own scripts do the work, and this reports their output. */
import { findDatabase, findUpdatedDatabase } from "../../../hosting/procedures/mod.ts";
import { reportChange, runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { AppSession, awaitCopies } from "../apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";

/** `postgres set`: changes the settings, and lists them. */
export async function set(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [app = "", ...assignments] = args.positionals;
  const invalid = assignments.find((each) => !/^[\w.]+=/.test(each));
  if (invalid !== undefined) throw new UsageError(`Invalid "${invalid}": expected NAME=VALUE`);
  await using session = await AppSession.open(args, context);
  // The flags must work before an update: they keep slots through it, or let writes continue.
  const find = assignments.length > 0 ? findUpdatedDatabase : findDatabase;
  const database = await find(session, app);
  const run = async (purpose: string, ...words: string[]): Promise<string[]> => {
    const printed = await runAdmin(session, { app, words, purpose, timeoutMs: timeoutOf(args) });
    return printed.split("\n").filter(Boolean);
  };

  if (args.isOn("accept-one-copy")) {
    await run("change the settings", "accept-one-copy");
    session.warn(["until a standby is back, the loss of the primary's disk loses commits"]);
  }
  const released = args.text("release-slot");
  if (released !== undefined) await run("release the slot", "release-slot", released);
  if (assignments.length > 0) {
    reportChange(session, database, await run("change the settings", "set", ...assignments));
  }
  const kept = args.text("keep-slot");
  if (kept !== undefined) {
    await run("keep the slot", "keep-slot", kept);
    const endAt = context.ports().clock.now() + (timeoutOf(args) ?? Infinity);
    session.warn((await awaitCopies(session, context, app, { endAt })).warnings);
  }

  const lines = await run("read the settings", "show");
  for (const line of lines) session.say(line);
  const settings = Object.fromEntries(lines.map((line) => line.split(/=(.*)/, 2)));
  if (args.isOn("json")) context.output.out(jsonLine({ app, settings, ...session.facts }));
  return EXIT.done;
}

/**
 * `muster postgres restore`. A member replays the server's WAL archive and dumps one database, with
 * `lib/hosting/postgres/replay`. That dump is then loaded like any other.
 */
import { ClusterError, formatAge } from "../../../base/core/mod.ts";
import { heldError } from "../../../cluster/state/mod.ts";
import { exactTime } from "../../../hosting/backups/protocol/mod.ts";
import { findUpdatedDatabase, POSTGRES_COMMAND_MS } from "../../../hosting/procedures/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { timeOf } from "../../arguments/repository_flags.ts";
import { runTask } from "../backups/mod.ts";
import type { Command } from "../../command.ts";
import { AppSession } from "../apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { archiveIn, backupStatus } from "../../programs/database_servers.ts";
import { LOAD_FLAGS, prepareLoad, runLoad } from "./load.ts";

/** What `replay/main.py` prints. */
interface Replayed {
  /** The time of the server's last replayed commit; `null` if there was none after the backup. */
  readonly lastCommitAt: number | null;
  /** The database's size at that time. */
  readonly bytes: number;
  readonly warnings: readonly string[];
}

/** `muster postgres restore`. */
export const restoreCommand: Command = {
  name: "postgres restore",
  summary: "return one database to an earlier time",
  usage: ["postgres restore DB APP --at TIME [--as NAME] [--yes] [FLAGS]"],
  flags: [
    { name: "at", value: "TIME", summary: 'like 10m, "2026-03-01 09:00:00+00" or latest' },
    ...LOAD_FLAGS,
  ],
  details: "muster postgres status shows the times that can be restored. The application keeps " +
    "running. Its connections are closed once, when the database is replaced. The replaced " +
    "database is kept until you drop it, and the server's other databases are not touched.\n" +
    "After a restore of the cluster or the volume, --at latest brings back the writes that " +
    "followed that backup.",
  examples: [
    ["muster postgres restore db shop --at 10m", "as it was ten minutes ago"],
    ["muster postgres restore db shop --at 10m --as before", "beside it, to fetch rows from"],
  ],
  arguments: [2, 2],
  run: restore,
};

async function restore(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [app = "", name = ""] = args.positionals;
  const { clock } = context.ports();
  const startedAt = clock.now();
  // This only rejects an invalid --at before connecting.
  wantedTime(args, { err() {} }, clock.wallTime());
  await using session = await AppSession.open(args, context);
  const { view, volume: { name: volume } } = await findUpdatedDatabase(session, app);
  // Until a restored cluster has fetched its settings, its backups would seem to be off.
  if (view.isHeld) throw heldError("No database can be restored", app);
  const status = await backupStatus(session.client, POSTGRES_COMMAND_MS);
  if (status instanceof ClusterError) throw status;
  const { archive, notes } = archiveIn(status, app);
  if (archive === null) throw new ClusterError("BAD_REQUEST", notes.join(". "));
  // Commit times are by the cluster's clock, so `--at 10m` counts back from that, not from ours.
  const wanted = wantedTime(args, context.output, status.now - (clock.now() - startedAt));

  const plan = await runTask(args, context, "plan-replay", { app, volume, at: wanted });
  const { at, history } = plan;
  if (!plan.isCurrent) {
    const what = wanted === undefined ? "the end of the archive from" : "from";
    session.say(`${exactTime(at)} is ${what} before ${app} was last restored or moved`);
  }
  session.warn(plan.warnings);
  const description = `its data of ${exactTime(at)} (${
    formatAge(Math.max(0, status.now - at))
  } ago)`;
  const load = await prepareLoad(session, args, context, {
    app,
    name,
    description,
    isRestore: true,
  });

  session.say(`Recovering ${load.database} on a temporary server`);
  const request = { app, volume, at, history, args: [load.database] };
  const { member, path, output } = await runTask(args, context, "replay", request);
  const { lastCommitAt, bytes, warnings }: Replayed = JSON.parse(output);
  const commit = lastCommitAt && `; the server's last commit was at ${exactTime(lastCommitAt)}`;
  session.say(`Reached ${exactTime(at)}${commit ?? ""}`);
  session.warn(warnings);
  Object.assign(session.facts, { at, lastCommitAt });

  // The load checks free space again with this size: the database may have been much larger then.
  const sized = { ...load, request: { ...load.request, size: bytes } };
  await runLoad(sized, { type: "directory", member, path });
  return EXIT.done;
}

/** Reads `--at`. Returns `undefined` for `latest`. */
function wantedTime(
  args: ParsedArguments,
  output: Pick<CommandContext["output"], "err">,
  now: number,
): number | undefined {
  const text = args.text("at");
  if (text === undefined) throw new UsageError("Specify the time with --at, like --at 10m");
  return text === "latest" ? undefined : timeOf(text, output, now);
}
